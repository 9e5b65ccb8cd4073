//! `--runtime` and `--links` of real runs: chooses the container runtime, and removes what
//! interrupted runs have left behind.

use std::path::Path;

use clustersim_base::SortedSet;
use clustersim_real::cgroup;
use clustersim_real::docker::engine::DockerEngine;
use clustersim_real::folder::Folder;
use clustersim_real::network::{self, LinkMechanism};
use clustersim_real::runtime::RuntimeKind;
use clustersim_real::supervisor::{self, Options};
use clustersim_simulator::engine::plan::Plan;

use super::socket;
use crate::Outcome;
use crate::real::Links;

/// The runtime for a new run. Before that, removes what interrupted runs have left behind, also in
/// Docker if it answers.
pub fn fresh(asked: &str) -> Result<RuntimeKind, String> {
    let chosen = choose(asked)?;
    // If Docker doesn't answer, its containers can't disturb the run either.
    let engine =
        socket::find().ok().filter(|socket| socket.exists()).and_then(|socket| DockerEngine::connect(&socket).ok());
    if let Err(error) = remove_left(engine.as_ref()) {
        eprintln!("warning: cannot remove what interrupted runs have left behind: {error}");
    }
    Ok(chosen)
}

/// The runtime for a value of `--runtime`. `auto` is Docker if its socket answers.
fn choose(asked: &str) -> Result<RuntimeKind, String> {
    if asked == "process" {
        return Ok(RuntimeKind::Process);
    }
    match (socket::find(), asked) {
        (Ok(socket), "docker") => match DockerEngine::connect(&socket) {
            Ok(_) => Ok(RuntimeKind::Docker(socket)),
            Err(error) => Err(format!("Docker doesn't answer: {error} (--runtime process runs without Docker)")),
        },
        (Err(error), "docker") => Err(format!("{error}; --runtime process runs without Docker")),
        (Ok(socket), _) if socket.exists() && DockerEngine::connect(&socket).is_ok() => Ok(RuntimeKind::Docker(socket)),
        (Ok(_), _) => Ok(RuntimeKind::Process),
        (Err(error), _) => {
            eprintln!("warning: {error}; using processes instead of containers");
            Ok(RuntimeKind::Process)
        }
    }
}

/// The options of a real run, with journals in a folder below `out`. If the plan can only be
/// simulated, or the runtime is missing, prints the reason and returns the exit status.
pub fn for_plan(plan: &Plan, runtime: &str, links: Links, out: Option<&Path>) -> Result<Options, Outcome> {
    // Random faults may have the same reason many times.
    let unsupported: SortedSet<String> = supervisor::unsupported(plan).into_iter().collect();
    if !unsupported.is_empty() {
        for why in unsupported.iter() {
            fail!("{}: {why}", plan.name);
        }
        return Err(Outcome::BadInput);
    }
    match fresh(runtime) {
        Ok(runtime) => {
            let links = match links {
                Links::Auto => LinkMechanism::Auto,
                Links::Kernel => LinkMechanism::Kernel,
                Links::Transport => LinkMechanism::Transport,
            };
            if links == LinkMechanism::Kernel
                && let Err(error) = network::can_create()
            {
                fail!("--links: cannot create a network namespace: {error} (--links transport needs none)");
                return Err(Outcome::Lacking);
            }
            Ok(Options { journals: out.map(super::output::archive), runtime, links, ..Options::default() })
        }
        Err(error) => {
            fail!("{error}");
            Err(Outcome::Lacking)
        }
    }
}

/// Removes what interrupted runs have left behind, also in Docker. Returns the number of these
/// runs.
pub fn clean() -> std::io::Result<usize> {
    let engine = match socket::find() {
        Ok(socket) if !socket.exists() => None,
        Ok(socket) => Some(DockerEngine::connect(&socket).map_err(|error| error.to_string())),
        Err(error) => Some(Err(error)),
    };
    if let Some(Err(error)) = &engine {
        eprintln!("warning: cannot remove what may be left in Docker: {error}");
    }
    remove_left(engine.and_then(Result::ok).as_ref())
}

fn remove_left(engine: Option<&DockerEngine>) -> std::io::Result<usize> {
    // A run may have left a folder, containers and control groups, but counts once. Folders go
    // first, since checking whether a run is dead removes its folder.
    let mut blocks: SortedSet<u8> = Folder::clean()?.into_iter().collect();
    for block in cgroup::left(cgroup::root()).into_iter().filter(|block| Folder::is_dead(*block)) {
        cgroup::remove(cgroup::root(), block);
        blocks.insert(block);
    }
    if let Some(engine) = engine {
        blocks.extend(engine.clean(Folder::is_dead)?);
    }
    Ok(blocks.len())
}
