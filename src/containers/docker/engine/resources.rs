//! The resources that `docker run` and `update` ask for, and the engine's checks of them (moby
//! `daemon/daemon_unix.go`, `verifyPlatformContainerResources`).

use crate::docker::client::command::{Options, last};
use crate::docker::client::options::number;
use crate::docker::spec::Limits;

/// `linuxMinMemory`.
const LEAST_MEMORY: i64 = 6 << 20;

/// Values as in the engine's API: 0 means not set. Sizes are in bytes and times in microseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resources {
    pub memory: i64,
    /// Memory and swap together. -1 is no limit.
    pub memory_swap: i64,
    pub memory_reservation: i64,
    pub nano_cpus: i64,
    pub cpu_period: i64,
    pub cpu_quota: i64,
    pub cpu_shares: i64,
    pub cpuset: String,
    /// The memory nodes. The machine has one.
    pub nodes: String,
    pub pids: i64,
}

impl Resources {
    pub(crate) fn of_options(options: &Options) -> Resources {
        let value = |name| number(options, name).unwrap_or(0);
        Resources {
            memory: value("memory"),
            memory_swap: value("memory-swap"),
            memory_reservation: value("memory-reservation"),
            nano_cpus: value("cpus"),
            cpu_period: value("cpu-period"),
            cpu_quota: value("cpu-quota"),
            cpu_shares: value("cpu-shares"),
            cpuset: last(options, "cpuset-cpus").unwrap_or_default().to_owned(),
            nodes: last(options, "cpuset-mems").unwrap_or_default().to_owned(),
            pids: value("pids-limit"),
        }
    }

    /// The values that the simulation uses.
    pub(in crate::docker) fn limits(&self) -> Limits {
        let set = |value: i64| u64::try_from(value).ok().filter(|value| *value > 0);
        Limits {
            milli_cpus: set(self.nano_cpus / 1_000_000),
            cpu_shares: set(self.cpu_shares),
            memory: set(self.memory),
        }
    }

    /// Fills in what is not set: the limits of a Compose service, and as much swap as memory.
    pub(in crate::docker) fn complete(&mut self, limits: Limits) {
        let fill = |value: &mut i64, limit: Option<u64>, unit: i64| {
            if *value == 0 {
                *value = i64::try_from(limit.unwrap_or(0)).unwrap_or(i64::MAX).saturating_mul(unit);
            }
        };
        fill(&mut self.memory, limits.memory, 1);
        fill(&mut self.nano_cpus, limits.milli_cpus, 1_000_000);
        fill(&mut self.cpu_shares, limits.cpu_shares, 1);
        fill(&mut self.memory_swap, limits.memory, 2);
    }

    /// The first reason for which an engine with this number of CPUs refuses them.
    pub(in crate::docker) fn check(&self, cpus: u32, is_update: bool) -> Result<(), String> {
        let Resources { memory, memory_swap: swap, memory_reservation: reserved, nano_cpus, .. } = *self;
        let range = format!("Range of CPUs is from 0.01 to {cpus}.00, as there are only {cpus} CPUs available");
        first_of(&[
            (memory != 0 && memory < LEAST_MEMORY, "Minimum memory limit allowed is 6MB"),
            (swap > 0 && swap < memory, "Minimum memoryswap limit should be larger than memory limit, see usage"),
            (
                memory == 0 && swap > 0 && !is_update,
                "You should always set the Memory limit when using Memoryswap limit, see usage",
            ),
            (reserved > 0 && reserved < LEAST_MEMORY, "Minimum memory reservation allowed is 6MB"),
            (
                memory > 0 && memory < reserved,
                "Minimum memory limit can not be less than memory reservation limit, see usage",
            ),
            (nano_cpus > 0 && self.cpu_period > 0, "Conflicting options: Nano CPUs and CPU Period cannot both be set"),
            (nano_cpus > 0 && self.cpu_quota > 0, "Conflicting options: Nano CPUs and CPU Quota cannot both be set"),
            (!(0..=i64::from(cpus) * 1_000_000_000).contains(&nano_cpus), &range),
            (
                self.cpu_period != 0 && !(1000..=1_000_000).contains(&self.cpu_period),
                "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)",
            ),
            ((1..1000).contains(&self.cpu_quota), "CPU cfs quota can not be less than 1ms (i.e. 1000)"),
        ])?;
        check_set(&self.cpuset, cpus, "cpus", "CPUs")?;
        check_set(&self.nodes, 1, "mems", "memory nodes")
    }

    /// Why runc cannot write them to the cgroup of a container, which the engine does not check.
    pub(in crate::docker) fn refused_by_kernel(&self, id: &str) -> Option<String> {
        let quota = self.nano_cpus / 10_000;
        let file = format!("/sys/fs/cgroup/cpu/docker/{id}/cpu.cfs_quota_us");
        let refusal = first_of(&[
            (self.cpu_shares == 1, "the minimum allowed cpu-shares is 2"),
            (self.cpu_shares > 262_144, "the maximum allowed cpu-shares is 262144"),
            ((1..1000).contains(&quota), &format!("failed to write \"{quota}\": write {file}: invalid argument")),
        ]);
        let cause = "error during container init: error setting cgroup config for procHooks process";
        refusal.err().map(|text| format!("{cause}: {text}"))
    }

    /// Takes the values that are set in `new` (moby `container/container_unix.go`,
    /// `UpdateContainer`).
    pub(in crate::docker) fn update(&mut self, new: &Resources) -> Result<(), String> {
        for (wanted, name, set, other) in [
            (new.nano_cpus, "Nano CPUs", self.cpu_period, "CPU Period"),
            (new.nano_cpus, "Nano CPUs", self.cpu_quota, "CPU Quota"),
            (new.cpu_period, "CPU Period", self.nano_cpus, "NanoCPUs"),
            (new.cpu_quota, "CPU Quota", self.nano_cpus, "NanoCPUs"),
        ] {
            if wanted > 0 && set > 0 {
                return Err(format!("Conflicting options: {name} cannot be updated as {other} has already been set"));
            }
        }
        first_of(&[(
            new.memory != 0 && new.memory > self.memory_swap && new.memory_swap == 0,
            "Memory limit should be smaller than already set memoryswap limit, update the memoryswap at the same time",
        )])?;
        for (value, new) in [
            (&mut self.memory, new.memory),
            (&mut self.memory_swap, new.memory_swap),
            (&mut self.memory_reservation, new.memory_reservation),
            (&mut self.nano_cpus, new.nano_cpus),
            (&mut self.cpu_period, new.cpu_period),
            (&mut self.cpu_quota, new.cpu_quota),
            (&mut self.cpu_shares, new.cpu_shares),
            (&mut self.pids, new.pids),
        ] {
            *value = if new == 0 { *value } else { new };
        }
        if !new.cpuset.is_empty() {
            self.cpuset.clone_from(&new.cpuset);
        }
        Ok(())
    }
}

/// Checks a list such as `0-2,5` against the number of CPUs or memory nodes that there are.
fn check_set(set: &str, count: u32, option: &str, things: &str) -> Result<(), String> {
    let invalid = |why: &str| format!("Invalid value {set} for cpuset {option}: {why}");
    for part in set.split(',').filter(|_| !set.is_empty()) {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        match first.parse::<i64>().ok().zip(last.parse::<i64>().ok()).filter(|(first, last)| first <= last) {
            None => return Err(invalid(&format!("invalid format: {set}"))),
            // The engine has these words in this order.
            Some((_, 8193..)) => return Err(invalid("value of out range, maximum is 8192")),
            Some((_, last)) if last >= count.into() => {
                let all = if count > 1 { format!("0-{}", count - 1) } else { "0".to_owned() };
                return Err(format!("Requested {things} are not available - requested {set}, available: {all}"));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// The text of the first fault that is there.
fn first_of(faults: &[(bool, &str)]) -> Result<(), String> {
    faults.iter().find(|(is_there, _)| *is_there).map_or(Ok(()), |(_, text)| Err((*text).to_owned()))
}
