//! `kubectl cp`: passes an archive between a client and the files of a container.
//!
//! A copy of a folder of the image has only the known files, and says so. `--retries` and other
//! uses of `tar` are not simulated.

use clustersim_base::Time;
use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_containers::shell::archive::{self, Tar};
use clustersim_containers::shell::disk::Disk;
use tokio::time::Instant;

use super::{Abort, POLL, Session};
use crate::http::channels::Channel;

impl Session {
    /// Returns the exit code of `tar`.
    pub(super) async fn copy(&mut self, tar: Tar) -> Result<i32, Abort> {
        let received = match tar {
            Tar::Create { .. } => Vec::new(),
            Tar::Extract { .. } => self.receive_archive().await?,
        };
        let (context, before) = self.target.inside().ok_or(Abort::ContainerEnded)?;
        if let Some(code) = self.fail_to_start("tar") {
            return Ok(code);
        }
        let inside = context.inside();
        let mut files = before.clone();
        let mut disk = Disk { inside: &inside, workdir: &context.interior.workdir, files: &mut files };
        let unix_seconds = self.target.link.now().since(Time::ZERO).as_secs() + EPOCH_UNIX_SECONDS as u64;
        let result = match &tar {
            Tar::Create { path } => archive::create(&disk, path, unix_seconds),
            Tar::Extract { folder, keeps_owners } => {
                archive::extract(&mut disk, &received, folder, *keeps_owners).map(|()| Vec::new())
            }
        };
        let output = match result {
            Ok(output) => output,
            Err(why) => {
                self.terminal.print(Channel::Errors, &format!("tar: {why}; nothing was copied\n"));
                return Ok(1);
            }
        };
        // kubectl ends as soon as it has the archive, so the note comes first.
        if let Some(gap) = inside.gap.take() {
            self.terminal.print(Channel::Errors, &format!("[simulated] {gap}\n"));
        }
        self.terminal.channels.send_bytes(Channel::Output, &output);
        self.target.touch(&before, &files, Vec::new());
        Ok(0)
    }

    /// Keeps one byte more than an archive may have, and drops the rest.
    async fn receive_archive(&mut self) -> Result<Vec<u8>, Abort> {
        let mut received = Vec::new();
        loop {
            received.extend(self.terminal.channels.input.drain(..));
            received.truncate(archive::LARGEST + 1);
            // Version 4 of the WebSocket protocol cannot close the input.
            if self.terminal.channels.has_input_ended || !self.terminal.has_input() || archive::has_end(&received) {
                return Ok(received);
            }
            self.wait(Instant::now() + POLL).await?;
        }
    }
}
