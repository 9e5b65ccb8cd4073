//! Finds out how much memory this process can still allocate: the minimum of the available memory
//! of the machine, the limits of its control groups and its own limits. Only Linux reports these
//! values; on other systems the memory is unknown, and no run is refused.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::run::mebibytes;

static HAS_REFUSED: AtomicBool = AtomicBool::new(false);

/// The [guard](clustersim_scenario::memory::Guard) of traces.
pub fn guard_trace(needed: u64) -> Result<(), String> {
    // The allocator keeps the pages of one load for the next, so only the first reading counts.
    static AVAILABLE: LazyLock<Option<u64>> = LazyLock::new(available);
    let Some(available) = AVAILABLE.filter(|available| needed > *available) else { return Ok(()) };
    HAS_REFUSED.store(true, Ordering::Relaxed);
    Err(format!(
        "reading this trace needs about {} of memory, but only {} are available (use fewer rows, or a larger machine)",
        mebibytes(needed),
        mebibytes(available)
    ))
}

/// Whether a trace was refused. Its error then is one of the environment, not of the input.
pub fn has_refused_trace() -> bool {
    HAS_REFUSED.load(Ordering::Relaxed)
}

/// Available memory in bytes; `None` if the system doesn't report it.
pub fn available() -> Option<u64> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let groups = control_groups(&read("/proc/self/cgroup"));
    let left: Vec<u64> = size(&read("/proc/meminfo"), "MemAvailable:")
        .into_iter()
        .chain(limits(&read("/proc/self/limits"), &read("/proc/self/status")))
        .chain(groups.iter().filter_map(|group| left_in(group)))
        .collect();
    left.into_iter().min()
}

/// A size in bytes, from a line such as `MemAvailable: 2048 kB` (proc_meminfo(5),
/// proc_pid_status(5)).
fn size(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes << 10)
}

/// What remains of the limits of `ulimit -v` and `ulimit -d` (proc_pid_limits(5), soft limits).
fn limits(text: &str, status: &str) -> Vec<u64> {
    let soft = |name: &str| {
        let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
        rest.split_whitespace().next()?.parse::<u64>().ok()
    };
    let left = |limit: &str, used: &str| Some(soft(limit)?.saturating_sub(size(status, used).unwrap_or(0)));
    left("Max address space", "VmSize:").into_iter().chain(left("Max data size", "VmData:")).collect()
}

/// The folders of this process's control groups, innermost first: those of version 2, and of the
/// memory controller of version 1 (cgroups(7)).
fn control_groups(text: &str) -> Vec<PathBuf> {
    let mut groups = Vec::new();
    for line in text.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { continue };
        let root = match controllers {
            "" => Path::new("/sys/fs/cgroup"),
            _ if controllers.split(',').any(|name| name == "memory") => Path::new("/sys/fs/cgroup/memory"),
            _ => continue,
        };
        let own = root.join(path.trim_start_matches('/'));
        groups.extend(own.ancestors().take_while(|folder| folder.starts_with(root)).map(Path::to_owned));
    }
    groups
}

/// What remains of a control group's limit. Page cache doesn't count as used, since the kernel can
/// reclaim it.
fn left_in(group: &Path) -> Option<u64> {
    let read = |name: &str| fs::read_to_string(group.join(name)).ok();
    let number = |name: &str| read(name)?.trim().parse::<u64>().ok();
    let limit = number("memory.max").or_else(|| number("memory.limit_in_bytes"))?;
    let used = number("memory.current").or_else(|| number("memory.usage_in_bytes")).unwrap_or(0);
    let statistics = read("memory.stat").unwrap_or_default();
    let cached = |name: &str| statistics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok());
    let cache = cached("inactive_file ").or_else(|| cached("total_inactive_file ")).unwrap_or(0);
    Some(limit.saturating_sub(used.saturating_sub(cache)))
}

/// How many runs the cores and the memory allow at a time, if each is `factor` times as large as
/// that of the plan.
pub fn parallel_runs(plan: &clustersim_simulator::engine::plan::Plan, factor: u64) -> usize {
    let needed = clustersim_simulator::engine::plan::memory::estimate(plan).max(1).saturating_mul(factor);
    let fitting = available().map_or(u64::MAX, |available| available / needed);
    cores().min(fitting.clamp(1, 1024) as usize)
}

/// The number of threads that can run at once.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_figures_of_the_kernel_are_parsed() {
        assert_eq!(size("MemTotal: 9 kB\nMemAvailable:   2048 kB\n", "MemAvailable:"), Some(2 << 20));
        assert_eq!(size("", "MemAvailable:"), None);
        let text = "Limit                     Soft Limit           Hard Limit           Units\n\
                    Max data size             unlimited            unlimited            bytes\n\
                    Max address space         1000000              unlimited            bytes\n";
        assert_eq!(limits(text, "VmSize:\t 500 kB\nVmData:\t 1 kB\n"), [488_000]);
        let groups = control_groups("0::/user/run\n3:cpu,memory:/job\n2:pids:/other\n");
        let wanted = [
            "/sys/fs/cgroup/user/run",
            "/sys/fs/cgroup/user",
            "/sys/fs/cgroup",
            "/sys/fs/cgroup/memory/job",
            "/sys/fs/cgroup/memory",
        ];
        assert_eq!(groups, wanted.map(PathBuf::from));
    }

    #[test]
    fn the_page_cache_of_a_control_group_counts_as_available() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(left_in(folder.path()), None);
        fs::write(folder.path().join("memory.max"), "max\n").unwrap();
        assert_eq!(left_in(folder.path()), None);
        for (name, text) in
            [("memory.max", "1000\n"), ("memory.current", "700\n"), ("memory.stat", "anon 500\ninactive_file 200\n")]
        {
            fs::write(folder.path().join(name), text).unwrap();
        }
        assert_eq!(left_in(folder.path()), Some(500));
    }
}
