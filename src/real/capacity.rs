//! Checks whether this machine can hold a run. A run that is too large is rejected before anything
//! starts, with the required and the available amount.

use std::io;

use clustersim_objects::Object;
use clustersim_simulator::engine::plan::{Action, Plan};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::calibrate::first_number;
use super::role;
use super::runtime::RuntimeKind;

/// Memory of a component's process: three times the amount measured in a small cluster.
const COMPONENT_BYTES: u64 = 48 << 20;
/// Memory of a payload.
const PAYLOAD_BYTES: u64 = 8 << 20;
/// Additional memory of a Docker pod: Docker's helper processes for two containers, and its proxies
/// for two ports.
const DOCKER_POD_BYTES: u64 = 64 << 20;
/// Maximum number of ports of a Linux bridge (`net/bridge/br_private.h`, BR_MAX_PORTS). All pods of
/// a run are connected to one bridge.
const BRIDGE_PORTS: u64 = 1000;
/// Number of pods per replica. During a rollout, an old and a new pod can exist at the same time.
const PODS_AT_ONCE: u64 = 2;

/// Files that the supervisor keeps open per component: two pipes and the network namespace of the
/// machine.
const COMPONENT_FILES: u64 = 3;
/// Files that the supervisor keeps open per container of the `process` runtime: two pipes.
const POD_FILES: u64 = 2;
/// Other files that the supervisor has open, including those that are open only while a process
/// starts.
const OTHER_FILES: u64 = 64;

/// Raises this process's limit of open files to the maximum that the user may have. Returns the new
/// limit.
pub fn raise_open_files() -> io::Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    if soft < hard {
        setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    }
    Ok(hard)
}

/// The highest numbers of processes and pods that a plan can have at once.
struct Needs {
    components: u64,
    pods: u64,
}

fn needs(plan: &Plan) -> Needs {
    let scaled =
        plan.steps.iter().map(|step| if let Action::Scale { replicas, .. } = &step.action { *replicas } else { 0 });
    let manifests: u64 = plan.manifests().map(Object::pods).fold(0, u64::saturating_add);
    Needs {
        components: role::places(plan).len() as u64,
        pods: scaled.fold(manifests, u64::saturating_add).saturating_mul(PODS_AT_ONCE),
    }
}

impl Needs {
    fn bytes(&self, kind: &RuntimeKind) -> u64 {
        let a_pod = match kind {
            RuntimeKind::Process => PAYLOAD_BYTES,
            RuntimeKind::Docker(_) => PAYLOAD_BYTES + DOCKER_POD_BYTES,
        };
        (self.components * COMPONENT_BYTES).saturating_add(self.pods.saturating_mul(a_pod))
    }

    fn files(&self) -> u64 {
        (self.components * COMPONENT_FILES + OTHER_FILES).saturating_add(self.pods.saturating_mul(POD_FILES))
    }
}

/// The number of pods of a plan, without the further ones of a rollout.
pub fn pods(plan: &Plan) -> u64 {
    needs(plan).pods / PODS_AT_ONCE
}

/// The number of runs of a plan for which this machine has memory and open files.
pub fn runs_at_once(plan: &Plan, kind: &RuntimeKind) -> io::Result<u64> {
    let needs = needs(plan);
    let available = first_number(&std::fs::read_to_string("/proc/meminfo")?, "MemAvailable:") * 1024;
    Ok((available / needs.bytes(kind).max(1)).min(raise_open_files()? / needs.files()))
}

/// Returns why this machine can't hold a run of the plan, or `None` if it can. `meminfo` is the
/// text of `/proc/meminfo`. `open_files` is the number of files that this process may open.
pub fn lacks(plan: &Plan, kind: &RuntimeKind, meminfo: &str, open_files: u64) -> Option<String> {
    let needs = needs(plan);
    let Needs { components, pods } = needs;
    let bytes = needs.bytes(kind);
    let available = first_number(meminfo, "MemAvailable:") * 1024;
    if bytes > available {
        return Some(format!(
            "this machine is too small: {components} processes and up to {pods} pods need about {} MiB of memory, and {} MiB are free",
            bytes >> 20,
            available >> 20
        ));
    }
    let files = needs.files();
    if files > open_files {
        return Some(format!(
            "{components} processes and up to {pods} pods need about {files} open files, and this user may have {open_files} (ulimit -Hn)"
        ));
    }
    let on_bridge = matches!(kind, RuntimeKind::Docker(_)) && pods > BRIDGE_PORTS;
    on_bridge.then(|| {
        format!("up to {pods} pods exist at once, and the bridge for Docker containers has only {BRIDGE_PORTS} ports")
    })
}
