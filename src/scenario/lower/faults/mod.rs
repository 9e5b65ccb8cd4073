//! How a scenario describes each fault, one file per fault, and what the description becomes in the
//! plan.

mod certificate_expired;
mod client;
mod clock_drift;
mod cloud;
mod container_crash;
mod disk_corrupt;
mod disk_full;
mod disk_stall;
mod external;
mod freeze;
mod kill;
mod kube_proxy_stall;
mod kubelet_down;
mod metrics_down;
mod mount_failure;
mod partition;
mod pause;
mod power_loss;
pub mod reboot;
mod registry_down;
mod registry_slow;
mod registry_unauthorized;
mod route_loss;
mod runtime_pause;
mod slow_disk;
mod slow_link;
pub(super) mod slow_machine;
mod unreliable_link;
mod workloads;

use clustersim_base::{Duration, Name, Time};
use clustersim_simulator::engine::plan::{self, Area, Ends, Fault, FaultPlan, Lookup, every_fault};

use super::{Lowering, at};
use crate::file;
use crate::units::format_duration;

/// How a scenario describes a fault of the plan.
pub trait Written: Into<Fault> {
    /// The type of the fault's field.
    type Form;

    /// The description of that field in the JSON Schema: what the fault does, for users.
    const ABOUT: &'static str;

    /// For `sim new --help`. The longest possible line has 80 characters.
    const EXAMPLES: &'static [&'static str];

    /// Checks `form`, which is at `path`, and makes the faults of the plan: usually one. `lasts`:
    /// the time that the scenario gives.
    fn lower(form: &Self::Form, path: &str, lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft>;
}

/// A fault without its time.
pub struct Draft {
    pub fault: Fault,
    /// What happens: `power loss of`. It is a part of the names of random streams.
    pub what: String,
    /// The target: `worker-3`. Empty if `what` already names it.
    pub whom: String,
    pub lookup: Option<Lookup>,
    pub area: Area,
    /// `2 random nodes`, if the seed chose the machines.
    pub random: Option<String>,
}

impl Draft {
    /// A fault that does not hit machines.
    pub fn new(what: &str, whom: String, fault: impl Into<Fault>) -> Draft {
        Draft { fault: fault.into(), what: what.to_owned(), whom, lookup: None, area: Area::default(), random: None }
    }

    pub fn description(&self) -> String {
        if self.whom.is_empty() { self.what.clone() } else { format!("{} {}", self.what, self.whom) }
    }

    /// The fault at its time. `until` is ignored if the fault ends by itself.
    pub fn plan(self, written: &file::Fault, at: Time, until: Option<Time>) -> FaultPlan {
        let description = written.description.as_deref().map_or_else(|| Name::from(self.description()), Name::new);
        let until = until.filter(|_| self.fault.ends() == Ends::WhenUndone);
        FaultPlan {
            at,
            until,
            description,
            fault: self.fault,
            lookup: self.lookup,
            area: self.area,
            drawn: None,
            entry: None,
        }
    }
}

macro_rules! drafts {
    ($($field:ident $name:tt $Fault:ident $kind:tt $end:ident $impacts:tt;)*) => {
        impl Lowering<'_> {
            /// The faults that one entry of the scenario describes, without their time. `lasts`:
            /// the time that the entry gives.
            pub(super) fn drafts(&mut self, written: &file::Fault, path: &str, lasts: Option<Duration>) -> Vec<Draft> {
                if !self.exactly_one(&written.given(), "the kind of fault", path) {
                    return Vec::new();
                }
                $(if let Some(form) = &written.$field {
                    return <plan::$Fault as Written>::lower(form, &at(path, $name), lasts, self);
                })*
                Vec::new()
            }
        }
    };
}

every_fault!(drafts);

impl Lowering<'_> {
    /// The faults of the plan, and the number of the first fault that each entry of the scenario
    /// became: killing `etcd-1` and `etcd-leader` in one entry makes two faults.
    pub fn faults(&mut self, written: &[file::Fault]) -> (Vec<FaultPlan>, Vec<usize>) {
        let mut faults = Vec::new();
        let mut first = Vec::new();
        for (index, fault) in written.iter().enumerate() {
            first.push(faults.len());
            if self.is_fault_of_hosts(fault) {
                continue;
            }
            let path = format!("faults[{index}]");
            let own = match &fault.every {
                None => self.fault(fault, &path),
                Some(every) => self.random_faults(fault, every, &path),
            };
            faults.extend(own.into_iter().map(|plan| FaultPlan { entry: Some(index as u32), ..plan }));
        }
        (faults, first)
    }

    /// Faults that happen once.
    fn fault(&mut self, written: &file::Fault, path: &str) -> Vec<FaultPlan> {
        let (begin, end) = self.begin_and_end(written, path);
        let drafts = self.drafts(written, path, end.map(|end| end.since(begin)));
        if end.is_some() && drafts.iter().any(|draft| draft.fault.ends() == Ends::AtOnce) {
            let field = if written.lasts.is_some() { "for" } else { "until" };
            self.error(&at(path, field), "this fault happens at one instant and has no end".to_owned(), |error| {
                error.expecting("neither \"for\" nor \"until\"")
            });
        }
        match written.spread_over {
            None => drafts.into_iter().map(|draft| draft.plan(written, begin, end)).collect(),
            Some(over) => self.spread_over(written, over, path, (begin, end), drafts),
        }
    }

    fn begin_and_end(&mut self, written: &file::Fault, path: &str) -> (Time, Option<Time>) {
        let begin = self.instant(written.at, &at(path, "at"));
        let end = match (written.lasts, written.until) {
            (Some(_), Some(_)) => {
                self.error(path, "both \"for\" and \"until\" are given".to_owned(), |error| {
                    error.expecting("one of them")
                });
                None
            }
            (Some(lasts), None) => {
                if lasts.0 == Duration::ZERO {
                    self.error(&at(path, "for"), "the fault would last 0s".to_owned(), |error| {
                        error.expecting("more than 0s")
                    });
                }
                // A fault may last longer than the run.
                Some(begin + lasts.0)
            }
            (None, Some(until)) => {
                let end = self.instant(until, &at(path, "until"));
                if end <= begin {
                    let message = format!("the fault would end at {}, before it begins", format_duration(until.0));
                    self.error(&at(path, "until"), message, |error| {
                        error.expecting(format!("later than {}", format_duration(written.at.0)))
                    });
                }
                Some(end)
            }
            (None, None) => None,
        };
        (begin, end)
    }
}
