//! Reads what real API servers have answered. The first line of a recording names their release.
#![expect(clippy::disallowed_methods, reason = "a variable names another recording")]

use std::io::{BufRead, BufReader};
use std::path::PathBuf;

use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::Server;

pub struct Recording {
    pub release: String,
    pub cases: Vec<Value>,
}

impl Recording {
    /// The files in `tests/serve/FOLDER`, or else the one that the variable names.
    pub fn all(folder: &str, variable: &str) -> Vec<Recording> {
        let kept =
            || std::fs::read_dir(format!("tests/serve/{folder}")).unwrap().map(|it| it.unwrap().path()).collect();
        let files: Vec<PathBuf> = std::env::var_os(variable).map_or_else(kept, |file| vec![file.into()]);
        assert!(!files.is_empty(), "{folder} has no recording");
        files.into_iter().map(Recording::read).collect()
    }

    fn read(file: PathBuf) -> Recording {
        let lines = BufReader::new(flate2::read::GzDecoder::new(std::fs::File::open(file).unwrap())).lines();
        let mut cases = lines.map(|line| line.unwrap().parse::<Value>().unwrap());
        Recording { release: cases.next().unwrap().plain("release"), cases: cases.collect() }
    }

    /// Starts a paused server of the recording's release.
    pub fn server(&self, arguments: &[&str]) -> Server {
        let release = format!("cluster.kubernetesVersion={}", self.release);
        Server::start(&[&["--paused", "--set", &release], arguments].concat())
    }
}
