//! `sim view`: writes the page of a saved run, and opens it in a browser.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use clustersim_containers::docker::host::What;
use clustersim_report::files::write_to;
use clustersim_report::page::{FILE, Interest, Page};
use clustersim_report::{Report, folder, saved};
use clustersim_scenario::secrets::plain_credentials;
use clustersim_simulator::engine::record::Record;

use super::input::{self, kinds::InputKind};
use super::{Outcome, lacking, print_out};

/// Open a saved run in a browser: the verdict, the map, the timeline, and the cause of each event.
///
/// Writes report.html into the folder of the run. The file works offline, and can be passed on. The
/// variable BROWSER names the program that opens it.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the HTML report is written; 2 the folder has no saved run; 3 it cannot be written.

Examples:
  sim view output/node-failure-seed1
  sim view output/node-failure-seed1 --out incident.html --no-open")]
pub struct View {
    /// A folder written by `sim run`, `sim serve` or `sim whatif`.
    run: PathBuf,
    /// Write the report to this file. Default: report.html in the folder.
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Start no browser.
    #[arg(long)]
    no_open: bool,
}

impl View {
    pub fn run(self) -> Outcome {
        if let Some(warning) = folder::warning(&self.run) {
            eprintln!("warning: {warning}");
        }
        let (record, own) = (self.run.join(saved::FILE), self.run.join(FILE));
        // `sim whatif` saves its page, but no record. An earlier run may have left one.
        let changed = |file: &Path| file.metadata().and_then(|it| it.modified()).ok();
        let is_of_whatif = !record.exists() || changed(&self.run.join(super::whatif::JSON_FILE)) > changed(&record);
        if is_of_whatif && !own.exists() && self.run.join(super::whatif::JSON_FILE).exists() {
            fail!("{} has no HTML report (run sim whatif again without --no-plots)", self.run.display());
            return Outcome::BadInput;
        }
        let of_record = || {
            let record = input::record(&self.run, &[InputKind::RunFolder, InputKind::WhatifFolder])
                .inspect(warn_of_docker_credentials);
            record.map(|record| Page::new(&Report::new(&record), Interest::default()).html().into_bytes())
        };
        let html = match std::fs::read(&own).ok().filter(|_| is_of_whatif).map_or_else(of_record, Ok) {
            Ok(html) => html,
            Err(outcome) => return outcome,
        };
        if let Err(outcome) = super::files::refuse_input("--out", self.out.as_deref()) {
            return outcome;
        }
        let written = match &self.out {
            Some(path) => write_to(path, |file| file.write_all(&html)),
            None => folder::write_bytes(&self.run, FILE, &html),
        };
        if let Err(error) = written {
            return lacking(format!("{error} (--out chooses another file)"));
        }
        let path = self.out.unwrap_or(own);
        print_out(&line(&path));
        if !self.no_open {
            open(&path);
        }
        Outcome::Held
    }
}

/// The page of a Docker host quotes its commands. That of a cluster has no values of settings.
fn warn_of_docker_credentials(record: &Record) {
    let Some(docker) = &record.docker else { return };
    let mut commands = clustersim_base::SortedSet::new();
    for fact in &docker.record.facts {
        if let What::Answer { command, .. } = &fact.what {
            commands.insert(command.as_str());
        } else if let What::Event(event) = &fact.what {
            commands.insert(event.action.as_str());
        }
    }
    let json = serde_json::json!({ "a command": Vec::from_iter(commands).join("\n") });
    super::files::warn_of_credentials("the HTML report", plain_credentials(&json.to_string()));
}

/// The line that announces a page.
pub fn line(page: &Path) -> String {
    format!("page: {} (it has the names and settings of the cluster's objects)\n", page.display())
}

/// Starts a browser with a file, without waiting for it. Prints a warning if there is none.
#[expect(clippy::disallowed_methods, reason = "the environment names the browser; no run depends on it")]
pub fn open(file: &Path) {
    let usual = OsString::from(if cfg!(target_os = "macos") { "open" } else { "xdg-open" });
    let program = std::env::var_os("BROWSER").filter(|program| !program.is_empty()).unwrap_or(usual);
    let mut command = Command::new(&program);
    // In a group of its own, the browser survives the Ctrl-C that ends a server.
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    if let Err(error) = std::path::absolute(file).and_then(|file| command.arg(file).spawn()) {
        eprintln!("warning: cannot start {}: {error} (open the file yourself, or set BROWSER)", program.display());
    }
}
