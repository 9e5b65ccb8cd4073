//! `sim bench --growth`: how the CPU time of whole commands grows with the cluster.
//!
//! Counts of events can't show a slow loop in a loader or a report. Times vary with the load of the
//! machine, so only a gross excess fails, and only if a second measurement shows it, too.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{fs, io};

use clap::ValueEnum;
use clustersim_bench::measure::time_of_children;
use serde::Serialize;
use serde_json::json;

use super::dump;
use super::growth::{FACTOR, applications, exponent};

/// The largest exponent that passes: 25 times the time for ten times the cluster.
const GROSS: f64 = 1.4;
/// A smaller difference from the fixed cost may be noise, in CPU seconds.
const NOISE: f64 = 0.1;

/// A command. Those that read a written scenario have all its workloads in one namespace.
#[derive(Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// sim check, of a scenario with a Deployment and a Service per node
    Check,
    /// sim import, of the dump of --dump
    Import,
    /// sim run, of that scenario with a lost zone, with all reports
    Run,
    /// sim explain, of a lost node in that run
    Explain,
    /// sim whatif --lose zone/X, of the dump, with its HTML report
    Whatif,
    /// sim plan --lose node, of the dump
    Plan,
    /// sim serve, of the dump, and a list of all pods
    List,
}

impl Verb {
    /// The number of nodes of the smaller cluster.
    fn base(self) -> u32 {
        match self {
            Verb::Check => 400,
            Verb::Import | Verb::Run | Verb::Explain => 150,
            Verb::Whatif | Verb::Plan | Verb::List => 50,
        }
    }

    /// The CPU time of the command for a cluster of this size.
    fn measure(self, nodes: u32) -> io::Result<f64> {
        let folder = tempfile::tempdir()?;
        let (folder, input) = (folder.path(), folder.path().join("input.json"));
        let is_written = matches!(self, Verb::Check | Verb::Run | Verb::Explain);
        fs::write(&input, if is_written { scenario(nodes) } else { dump::generate(nodes, false, false) })?;
        match self {
            Verb::Explain => sim(folder, "run input.json --out run --no-plots")?,
            Verb::List => sim(folder, "import input.json --complete --out imported.json")?,
            Verb::Check | Verb::Import | Verb::Run | Verb::Whatif | Verb::Plan => {}
        }
        let before = time_of_children();
        match self {
            Verb::Check => sim(folder, "check input.json"),
            Verb::Import => sim(folder, "import input.json --complete --out imported.json"),
            Verb::Run => sim(folder, "run input.json --out run"),
            Verb::Explain => sim(folder, "explain run node/worker-2"),
            Verb::Whatif => {
                sim(folder, &format!("whatif input.json --complete --seed 1 --until 3m --lose zone/{}", dump::zone(1)))
            }
            Verb::Plan => sim(folder, "plan input.json --complete --seed 1 --lose node"),
            Verb::List => super::serve::list_pods(&[&folder.join("imported.json").to_string_lossy()]),
        }?;
        Ok(time_of_children() - before)
    }
}

fn scenario(nodes: u32) -> String {
    let scenario = json!({
        "version": 1, "name": "growth", "duration": "3m", "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": nodes, "zones": ["a", "b", "c"] }] },
        "workload": applications(nodes.into()),
        "faults": [{ "at": "20s", "powerLoss": { "zones": ["b"] } }],
    });
    scenario.to_string()
}

/// Runs this program in a folder. Harm to the simulated cluster is no error.
fn sim(folder: &Path, line: &str) -> io::Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    let output = command.current_dir(folder).args(line.split(' ')).stdout(Stdio::null()).output()?;
    let complaints = String::from_utf8_lossy(&output.stderr);
    if matches!(output.status.code(), Some(0 | 1)) && !complaints.contains("error: ") {
        return Ok(());
    }
    Err(io::Error::other(format!("sim {line} ended with {}: {}", output.status, complaints.trim_end())))
}

/// The growth of one command.
#[derive(Serialize)]
pub struct CommandGrowth {
    command: Verb,
    base: u32,
    /// With the fewest nodes, with `base` nodes, and with ten times as many.
    cpu_seconds: [f64; 3],
}

impl CommandGrowth {
    pub fn measure(command: Verb) -> Result<CommandGrowth, String> {
        let base = command.base();
        let once = || -> Result<CommandGrowth, String> {
            let sizes = [dump::FEWEST_NODES, base, base * FACTOR as u32];
            let [fixed, one, ten] = sizes.map(|nodes| command.measure(nodes).map_err(|error| error.to_string()));
            Ok(CommandGrowth { command, base, cpu_seconds: [fixed?, one?, ten?] })
        };
        let first = once()?;
        if first.held() { Ok(first) } else { once() }
    }

    fn exponent(&self) -> f64 {
        let [fixed, one, ten] = self.cpu_seconds;
        exponent([fixed, one.max(fixed + NOISE).max(fixed * 1.5), ten]).unwrap_or(0.0)
    }

    pub fn held(&self) -> bool {
        self.exponent() <= GROSS
    }
}

pub fn table(rows: &[CommandGrowth]) -> String {
    let mut text = "command     1x nodes  10x nodes  1x CPU s  10x CPU s  exponent\n".to_owned();
    for row in rows {
        let (name, [_, one, ten]) = (super::name_of(&row.command), row.cpu_seconds);
        text += &format!("{name:<11} {:>8} {:>10} {one:>9.2} {ten:>10.2}", row.base, row.base * FACTOR as u32);
        text += &format!(" {:>9.2}  {}\n", row.exponent(), if row.held() { "ok" } else { "far more than linear" });
    }
    text + &format!("\nExponents above {GROSS} fail. They leave out the time for {} nodes.\n", dump::FEWEST_NODES)
}
