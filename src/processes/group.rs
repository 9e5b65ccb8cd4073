//! A process group that ends with this process.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// A process group for other programs, which Ctrl-C does not reach. Its members are killed when
/// this value is dropped, or when this process ends, even by SIGKILL.
///
/// The leader is a shell that waits for the end of a pipe. Unlike `PR_SET_PDEATHSIG`, this needs no
/// unsafe code, and covers grandchildren such as kubectl's credential plugins.
pub struct Group {
    leader: Child,
}

impl Group {
    pub fn new() -> io::Result<Group> {
        let mut shell = Command::new("/bin/sh");
        // The kernel sends SIGHUP to an orphaned group that has a stopped member.
        shell.args(["-c", "trap '' HUP INT TERM TTIN TTOU; read -r line; kill -s KILL 0"]).process_group(0);
        Ok(Group { leader: shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()? })
    }

    /// Makes a command start in this group.
    pub fn add<'c>(&self, command: &'c mut Command) -> &'c mut Command {
        command.process_group(self.leader.id().cast_signed())
    }

    /// Lets the remaining members live on.
    pub fn release(mut self) {
        _ = self.leader.kill();
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // This call closes the pipe first.
        _ = self.leader.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grandchild_ends_with_its_group_unless_that_is_released() {
        for (end, expected) in [(drop as fn(Group), ""), (Group::release, "alive\n")] {
            let group = Group::new().unwrap();
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", "exec 3<&0; (read -r line <&3; echo alive) &"]);
            let mut child = group.add(&mut shell).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let input = child.stdin.take();
            child.wait().unwrap();
            end(group);
            drop(input);
            assert_eq!(io::read_to_string(child.stdout.take().unwrap()).unwrap(), expected);
        }
    }
}
