//! CPU and memory limits for the containers of the `process` runtime, set with control groups. They
//! are set only if this user may create control groups. Version 1 has a folder per controller,
//! version 2 has one folder for all controllers (see `admin-guide/cgroup-v1` and
//! `admin-guide/cgroup-v2` in the kernel's documentation).
//!
//! Each run has its own parent group, in which each container with limits has a group. The groups
//! of a killed run contain no processes, and the next run removes them. Not supported: groups that
//! are delegated to users other than root.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::calibrate::first_number;
use super::threads;

/// The limits of a container. `None` means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CgroupLimits {
    pub cpu_milli: Option<u64>,
    pub memory_bytes: Option<u64>,
}

/// The period over which CPU time is limited, in microseconds. This is the default of the kernel
/// and of Docker.
pub const PERIOD_MICROS: u64 = 100_000;
/// The lowest and the highest quota in microseconds. The kernel rejects quotas below 1 ms
/// (`kernel/sched/core.c`, min_cfs_quota_period), so the kubelet raises lower ones to 1 ms
/// (`pkg/kubelet/cm/helpers_linux.go`, MinQuotaPeriod). The kernel's maximum is 2^44 - 1 (MAX_BW).
const QUOTA_MICROS: (u64, u64) = (1000, (1 << 44) - 1);

impl CgroupLimits {
    /// The CPU time per period in microseconds, within the range that the kernel accepts.
    pub fn quota_micros(&self) -> Option<u64> {
        let (least, most) = QUOTA_MICROS;
        self.cpu_milli.map(|milli| (milli.saturating_mul(PERIOD_MICROS) / 1000).clamp(least, most))
    }
}

/// The control groups of a run. They are removed when this value is dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunCgroups {
    folders: Vec<PathBuf>,
    version: u8,
}

/// The control group of a container. It is removed when this value is dropped, unless it still
/// contains processes.
#[derive(Debug)]
pub struct ContainerCgroup {
    folders: Vec<PathBuf>,
    version: u8,
}

/// The folder in which the kernel shows control groups.
pub fn root() -> &'static Path {
    Path::new("/sys/fs/cgroup")
}

/// The reason why [`RunCgroups::make`] has failed.
pub fn why_unusable() -> &'static str {
    if nix::unistd::getuid().is_root() {
        "/sys/fs/cgroup is read-only, or lacks the controllers cpu and memory"
    } else {
        "only root may create control groups"
    }
}

fn name(block: u8) -> String {
    format!("clustersim-{}-{block}", nix::unistd::getuid())
}

impl RunCgroups {
    /// Creates the run's folders below `root`. Returns `None` if that is not permitted.
    pub fn make(root: &Path, block: u8) -> Option<RunCgroups> {
        remove(root, block);
        let groups = if root.join("cgroup.controllers").exists() {
            // Both controllers must already be enabled here. The root group belongs to the machine,
            // so we don't change it.
            let controllers = fs::read_to_string(root.join("cgroup.subtree_control")).ok()?;
            let enabled = |controller| controllers.split_whitespace().any(|one| one == controller);
            if !["cpu", "memory"].into_iter().all(enabled) {
                return None;
            }
            RunCgroups { folders: vec![root.join(name(block))], version: 2 }
        } else {
            RunCgroups {
                folders: ["cpu", "memory"].map(|controller| root.join(controller).join(name(block))).into(),
                version: 1,
            }
        };
        let made = groups.folders.iter().all(|folder| fs::create_dir(folder).is_ok());
        let usable = made
            && (groups.version == 1
                || fs::write(groups.folders[0].join("cgroup.subtree_control"), "+cpu +memory").is_ok());
        if !usable {
            remove(root, block);
        }
        usable.then_some(groups)
    }

    /// Creates a group with these limits.
    pub fn group(&self, name: &str, limits: CgroupLimits) -> io::Result<ContainerCgroup> {
        let group = ContainerCgroup {
            folders: self.folders.iter().map(|folder| folder.join(name)).collect(),
            version: self.version,
        };
        for folder in &group.folders {
            fs::create_dir(folder)?;
        }
        let quota = limits.quota_micros();
        match (self.version, &group.folders[..]) {
            (1, [cpu, memory]) => {
                if let Some(quota) = quota {
                    fs::write(cpu.join("cpu.cfs_period_us"), PERIOD_MICROS.to_string())?;
                    fs::write(cpu.join("cpu.cfs_quota_us"), quota.to_string())?;
                }
                if let Some(bytes) = limits.memory_bytes {
                    fs::write(memory.join("memory.limit_in_bytes"), bytes.to_string())?;
                    // This limits memory and swap together. A kernel without swap accounting has no
                    // such file.
                    let _ = fs::write(memory.join("memory.memsw.limit_in_bytes"), bytes.to_string());
                }
            }
            (_, folders) => {
                if let Some(quota) = quota {
                    fs::write(folders[0].join("cpu.max"), format!("{quota} {PERIOD_MICROS}"))?;
                }
                if let Some(bytes) = limits.memory_bytes {
                    fs::write(folders[0].join("memory.max"), bytes.to_string())?;
                    let _ = fs::write(folders[0].join("memory.swap.max"), "0");
                }
            }
        }
        Ok(group)
    }
}

impl Drop for RunCgroups {
    fn drop(&mut self) {
        for folder in &self.folders {
            remove_below(folder);
        }
    }
}

impl ContainerCgroup {
    /// Adds a process to the group. Processes that it starts later belong to the group, too.
    pub fn add(&self, pid: i32) -> io::Result<()> {
        self.folders.iter().try_for_each(|folder| fs::write(folder.join("cgroup.procs"), pid.to_string()))
    }

    /// Whether the kernel has killed a process of the group because of the memory limit.
    pub fn out_of_memory(&self) -> bool {
        let file = if self.version == 1 {
            self.folders[1].join("memory.oom_control")
        } else {
            self.folders[0].join("memory.events")
        };
        first_number(&fs::read_to_string(file).unwrap_or_default(), "oom_kill ") > 0
    }
}

impl Drop for ContainerCgroup {
    fn drop(&mut self) {
        for folder in &self.folders {
            // This fails if the group still contains processes. It is then removed at the end of
            // the run.
            let _ = fs::remove_dir(folder);
        }
    }
}

/// Removes the groups that an earlier run with this block has left behind. Waits up to 2 s while
/// the kernel ends their processes, since a group with processes can't be removed.
pub fn remove(root: &Path, block: u8) {
    let folders = [root.join(name(block)), root.join("cpu").join(name(block)), root.join("memory").join(name(block))];
    for _ in 0..40 {
        folders.iter().for_each(|folder| remove_below(folder));
        if !folders.iter().any(|folder| folder.exists()) {
            break;
        }
        threads::pause(Duration::from_millis(50));
    }
}

/// Returns the blocks of all runs whose groups still exist.
pub fn left(root: &Path) -> Vec<u8> {
    let prefix = format!("clustersim-{}-", nix::unistd::getuid());
    let mut blocks = Vec::new();
    for folder in [root.to_owned(), root.join("memory"), root.join("cpu")] {
        let names = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.file_name());
        blocks.extend(names.filter_map(|name| name.to_str()?.strip_prefix(&prefix)?.parse::<u8>().ok()));
    }
    blocks.sort_unstable();
    blocks.dedup();
    blocks
}

fn remove_below(folder: &Path) {
    // Removing a group also removes the kernel's files in it.
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            let _ = fs::remove_dir(entry.path());
        }
    }
    let _ = fs::remove_dir(folder);
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: CgroupLimits = CgroupLimits { cpu_milli: Some(500), memory_bytes: Some(64 << 20) };

    fn read(path: PathBuf) -> String {
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    #[test]
    fn version_1_has_a_folder_per_controller() {
        let root = tempfile::tempdir().expect("a temporary folder can be created");
        for controller in ["cpu", "memory"] {
            fs::create_dir(root.path().join(controller)).expect("the controller's folder can be created");
        }
        let groups = RunCgroups::make(root.path(), 70).expect("groups can be created");
        assert_eq!(left(root.path()), [70]);
        let group = groups.group("one", LIMITS).expect("a group can be created");
        group.add(4711).expect("a process can be added");
        let [cpu, memory] = ["cpu", "memory"].map(|controller| root.path().join(controller).join(name(70)).join("one"));
        assert_eq!(read(cpu.join("cpu.cfs_quota_us")), "50000", "500 milli-CPU are half of each period");
        assert_eq!(read(memory.join("memory.limit_in_bytes")), (64 << 20).to_string());
        assert_eq!(
            (read(cpu.join("cgroup.procs")), read(memory.join("cgroup.procs"))),
            ("4711".to_owned(), "4711".to_owned())
        );
        fs::write(memory.join("memory.oom_control"), "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n")
            .expect("the kernel's file can be written");
        assert!(group.out_of_memory());
    }

    #[test]
    fn version_2_has_one_folder_for_all_controllers() {
        let root = tempfile::tempdir().expect("a temporary folder can be created");
        fs::write(root.path().join("cgroup.controllers"), "cpu memory").expect("the kernel's file can be written");
        let controllers = root.path().join("cgroup.subtree_control");
        fs::write(&controllers, "cpuset memory\n").expect("the kernel's file can be written");
        assert_eq!(RunCgroups::make(root.path(), 70), None, "the root group does not enable the cpu controller");
        assert_eq!(left(root.path()), Vec::<u8>::new());
        fs::write(&controllers, "cpu memory\n").expect("the kernel's file can be written");
        let groups = RunCgroups::make(root.path(), 70).expect("groups can be created");
        assert_eq!(read(controllers), "cpu memory\n", "the root group is unchanged");
        assert_eq!(read(root.path().join(name(70)).join("cgroup.subtree_control")), "+cpu +memory");
        let group = groups.group("one", LIMITS).expect("a group can be created");
        group.add(4711).expect("a process can be added");
        let folder = root.path().join(name(70)).join("one");
        assert_eq!(read(folder.join("cpu.max")), "50000 100000");
        assert_eq!(read(folder.join("memory.max")), (64 << 20).to_string());
        assert_eq!(read(folder.join("cgroup.procs")), "4711");
        fs::write(folder.join("memory.events"), "low 0\noom 3\noom_kill 0\n")
            .expect("the kernel's file can be written");
        assert!(!group.out_of_memory());
    }

    #[test]
    fn quotas_are_within_the_range_that_the_kernel_accepts() {
        let quota = |milli| CgroupLimits { cpu_milli: Some(milli), ..LIMITS }.quota_micros();
        assert_eq!([500, 10, 9, 0, 64_000].map(quota), [50_000, 1000, 1000, 1000, 6_400_000].map(Some));
        assert_eq!(quota(u64::MAX), Some((1 << 44) - 1));
        assert_eq!(CgroupLimits::default().quota_micros(), None);
    }

    #[test]
    fn without_controllers_there_are_no_groups() {
        let root = tempfile::tempdir().expect("a temporary folder can be created");
        assert_eq!(RunCgroups::make(root.path(), 70), None, "there are no controllers");
        assert_eq!(left(root.path()), Vec::<u8>::new());
    }
}
