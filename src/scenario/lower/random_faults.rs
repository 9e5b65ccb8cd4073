//! Faults whose times are drawn from the run's seed: repeated faults (`every`), and faults that
//! reach one machine after another (`spreadOver`). They are drawn while the scenario is read, so
//! the plan lists each of them. Runs, reports and `sim minimize` treat them like any other fault.
//!
//! Each machine or process has a random stream of its own, named after the fault and the machine.
//! Its times therefore stay the same when other machines are added or removed.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, Stream, Time};
use clustersim_simulator::engine::plan::{Area, Choice, Ends, Fault, FaultPlan, Machines, Processes};
use clustersim_simulator::models::distribution::Distribution;

use super::faults::Draft;
use super::{Lowering, at};
use crate::file;
use crate::units::{Span, format_duration};

/// How many faults one entry of a scenario can become. A year of 1,000 nodes that each fail once a
/// week has 52,000.
const MAX_OCCURRENCES: usize = 100_000;

/// The shortest time between two faults, and of a fault.
const SHORTEST: Duration = Duration::from_millis(1);

/// How often something fails, and for how long.
struct Rate {
    /// From the end of one fault to the next.
    up: Distribution,
    /// `None`: the fault happens at one instant.
    repair: Option<Distribution>,
    each: file::Each,
}

/// A part of a fault that occurs on its own: the same fault, limited to one machine, process, rack,
/// zone or region.
struct Unit {
    fault: Fault,
    /// `worker-3`, `rack a-rack-1`
    name: String,
}

/// Our choices, after published failure rates: J. Dean on a new cluster's first year (2008), Ford
/// et al. on a year of storage (OSDI 2010), and outages of clouds. Where only medians are
/// published, the spread is our choice, too.
fn preset(preset: file::FaultPreset) -> Rate {
    let days = |days: u64| Distribution::Exponential { mean: Duration::from_secs(days * 86_400) };
    let about = |seconds: u64| Distribution::LogNormal { median: Duration::from_secs(seconds), sigma: 0.5 };
    // A new virtual machine is ready after 60 to 120 s.
    let replaced = Distribution::Uniform { low: Duration::from_secs(60), high: Duration::from_secs(120) };
    let hours = |low: u64, high: u64| Distribution::Uniform {
        low: Duration::from_secs(low * 3600),
        high: Duration::from_secs(high * 3600),
    };
    let rate = |up, repair, each| Rate { up, repair: Some(repair), each };
    match preset {
        file::FaultPreset::CloudVm => rate(days(365), replaced, file::Each::Machine),
        file::FaultPreset::CloudZone => rate(days(730), hours(2, 10), file::Each::Zone),
        file::FaultPreset::Warehouse => {
            // Of 100 failures, 90 are reboots, 9 are repairs and 1 is a replacement.
            let lasting =
                Distribution::Mixture { weight: 0.9, first: Box::new(about(7_200)), second: Box::new(about(172_800)) };
            let repair = Distribution::Mixture { weight: 0.9, first: Box::new(about(240)), second: Box::new(lasting) };
            rate(days(180), repair, file::Each::Machine)
        }
        file::FaultPreset::WarehouseRack => rate(days(3_650), hours(1, 6), file::Each::Rack),
        file::FaultPreset::Stress => rate(days(1), replaced, file::Each::Machine),
    }
}

impl Lowering<'_> {
    /// All faults within the run that are drawn for an entry with `every`, sorted by time.
    pub(super) fn random_faults(&mut self, written: &file::Fault, every: &file::Every, path: &str) -> Vec<FaultPlan> {
        if written.spread_over.is_some() {
            let message = "with \"every\", each machine already has its own times".to_owned();
            self.error(&at(path, "spreadOver"), message, |error| error.expecting("\"spreadOver\" or \"every\""));
        }
        let begin = self.instant(written.at, &at(path, "at"));
        let drafts = self.drafts(written, path, None);
        let end = match written.until {
            Some(until) => self.instant(until, &at(path, "until")),
            None => self.end_of_random_faults(path),
        };
        if written.until.is_some() && end <= begin {
            let message = "the faults would end before they begin".to_owned();
            self.error(&at(path, "until"), message, |error| {
                error.expecting(format!("later than {}", format_duration(written.at.0)))
            });
        }
        if written.lasts.is_some() {
            let message = "a repeated fault takes its duration from \"every.repair\"".to_owned();
            self.error(&at(path, "for"), message, |error| error.expecting("\"every\": { \"repair\": ... }"));
        }
        let every_path = at(path, "every");
        let Some(rate) = self.rate(every, &every_path) else { return Vec::new() };
        let mut drawn = Vec::new();
        for draft in drafts {
            if draft.fault.ends() != Ends::AtOnce && rate.repair.is_none() {
                self.error(&every_path, "the field \"repair\" is missing".to_owned(), |error| {
                    error.expecting("a distribution, for example \"repair\": { \"exponential\": \"10m\" }")
                });
                return Vec::new();
            }
            // Machines that are looked up when the fault begins fail together.
            let each = if draft.lookup.is_some() { file::Each::All } else { rate.each };
            let what = draft.stream_name(written);
            let group = draft.group(written);
            let is_by_machine = each == file::Each::Machine && !draft.fault.target().is_link();
            if is_by_machine || every.share.is_some() {
                self.warn_of_later_machines(&draft, &every_path);
            }
            for unit in self.units(&draft.fault, each) {
                let area = match every.share {
                    None if each == file::Each::All || draft.fault.target().is_link() => draft.area.clone(),
                    None => self.part_of(&draft.area, &unit, each),
                    Some(_) => Area::default(),
                };
                let mut stream = self.random_stream(&format!("random {what} {}", unit.name));
                let mut now = begin + rate.up.sample(&mut stream);
                while now < end {
                    if drawn.len() == MAX_OCCURRENCES {
                        let message = format!("there would be more than {MAX_OCCURRENCES} faults");
                        self.error(&every_path, message, |error| {
                            error.expecting("a longer time between them, or fewer machines")
                        });
                        return Vec::new();
                    }
                    let repair = rate.repair.as_ref();
                    let lasts = repair.map_or(Duration::ZERO, |repair| repair.sample(&mut stream)).max(SHORTEST);
                    let mut fault = unit.fault.clone();
                    if let Some(share) = every.share {
                        hit_share(&mut fault, share.0, &mut stream);
                    }
                    fault.set_length(lasts);
                    let description = match &written.description {
                        Some(description) => Name::new(description),
                        None if draft.lookup.is_some() || unit.name.is_empty() => Name::from(draft.description()),
                        None if fault.target().machines() == unit.fault.target().machines() => {
                            Name::from(format!("{what} {}", unit.name))
                        }
                        None => Name::from(format!("{what} {}", self.whom(&fault))),
                    };
                    let until = (fault.ends() == Ends::WhenUndone).then_some(now + lasts);
                    let (lookup, group) = (draft.lookup.clone(), Some(group.clone()));
                    drawn.push(FaultPlan {
                        at: now,
                        until,
                        description,
                        fault,
                        lookup,
                        area: area.clone(),
                        drawn: group,
                        entry: None,
                    });
                    now = now + lasts + rate.up.sample(&mut stream).max(SHORTEST);
                }
            }
        }
        drawn.order_by_key(|fault| fault.at);
        drawn
    }

    /// The rack, zone or region that fails on its own, if it is a part of the fault's area.
    fn part_of(&self, area: &Area, unit: &Unit, each: file::Each) -> Area {
        let first = unit.fault.target().machines().and_then(|machines| machines.first());
        let first = first.map(|id| &self.topology.machines[id.0 as usize]);
        let (mut part, Some(machine)) = (Area::default(), first.filter(|it| area.contains(it, &Name::default())))
        else {
            return Area::default();
        };
        match each {
            file::Each::Rack => part.racks.push(machine.rack.clone()),
            file::Each::Zone => part.zones.push(machine.zone.clone()),
            file::Each::Region => part.regions.push(machine.region.clone()),
            file::Each::Machine | file::Each::All => {}
        }
        part
    }

    fn warn_of_later_machines(&mut self, draft: &Draft, path: &str) {
        if self.grows() && draft.area != Area::default() {
            let message = "these faults are drawn before the run, so they miss the nodes that an autoscaler adds \
                (randomNodes chooses among all)";
            self.warn(clustersim_manifest::Concern::Other, path, message.to_owned());
        }
    }

    fn rate(&mut self, every: &file::Every, path: &str) -> Option<Rate> {
        if every.share.is_some_and(|share| !(share.0 > 0.0 && share.0 <= 1.0)) {
            self.error(&at(path, "share"), "no machine would be hit".to_owned(), |error| {
                error.expecting("more than 0% and at most 100%")
            });
            return None;
        }
        let of_machines = |up| Rate { up, repair: None, each: file::Each::Machine };
        let mut rate = match (every.preset, every.mtbf, &every.up) {
            (Some(name), None, None) => preset(name),
            (None, Some(mean), None) => of_machines(Distribution::Exponential { mean: mean.0 }),
            (None, None, Some(up)) => of_machines(self.distribution(up, &at(path, "up"))),
            (_, _, _) => {
                self.error(path, "give exactly one of preset, mtbf or up".to_owned(), |error| error);
                return None;
            }
        };
        if every.mtbf.is_some_and(|mean| mean.0 == Duration::ZERO) {
            self.error(&at(path, "mtbf"), "the time between two faults is zero".to_owned(), |error| {
                error.expecting("more than 0s")
            });
            return None;
        }
        rate.each = every.each.unwrap_or(rate.each);
        if every.share.is_some() && rate.each == file::Each::Machine {
            let message =
                "\"share\" needs machines that fail together, but here each machine fails on its own".to_owned();
            self.error(&at(path, "share"), message, |error| {
                error.expecting("\"each\": \"rack\", \"zone\", \"region\" or \"all\"")
            });
            return None;
        }
        if let Some(repair) = &every.repair {
            rate.repair = Some(self.distribution(repair, &at(path, "repair")));
        }
        Some(rate)
    }

    /// The random stream of this name. If the name was used before, for example by a second fault
    /// of the same kind on the same machine, it is another stream.
    pub(super) fn random_stream(&mut self, name: &str) -> Stream {
        let times = self.random_streams.entry(name.to_owned()).or_insert(0);
        *times += 1;
        Seed(self.seed).stream(&format!("{name} {times}"))
    }

    /// The machines or processes that a fault hits, for descriptions. Empty if the fault names
    /// none.
    fn whom(&self, fault: &Fault) -> String {
        if let Some(Processes::Named(processes)) = fault.target().processes() {
            return processes.iter().map(|one| self.topology.process_name(*one)).collect::<Vec<_>>().join(", ");
        }
        fault.target().machines().map_or_else(String::new, |machines| self.machine_names(machines))
    }

    /// Splits a fault into what fails on its own: each machine, process, rack, zone or region.
    /// Faults of links and of targets without machines stay whole.
    fn units(&self, fault: &Fault, each: file::Each) -> Vec<Unit> {
        self.split(fault, if fault.target().is_link() { file::Each::All } else { each })
    }

    /// Like [`Self::units`], but a link is split by the machines of its side `from`.
    fn split(&self, fault: &Fault, each: file::Each) -> Vec<Unit> {
        let target = fault.target();
        if each == file::Each::All {
            return vec![Unit { fault: fault.clone(), name: self.whom(fault) }];
        }
        if let Some(Processes::Named(processes)) = target.processes() {
            let unit = |process| {
                let mut fault = fault.clone();
                *fault.target_mut().processes_mut().expect("it hits processes") = Processes::Named(vec![process]);
                Unit { fault, name: self.topology.process_name(process) }
            };
            return processes.iter().copied().map(unit).collect();
        }
        let Some(machines) = target.machines() else {
            return vec![Unit { fault: fault.clone(), name: self.whom(fault) }];
        };
        let mut units: Vec<(String, Machines)> = Vec::new();
        for id in machines {
            let machine = &self.topology.machines[id.0 as usize];
            let name = match each {
                file::Each::Rack => format!("rack {}", machine.rack),
                file::Each::Zone => format!("zone {}", machine.zone),
                file::Each::Region => format!("region {}", machine.region),
                file::Each::Machine | file::Each::All => machine.name.to_string(),
            };
            match units.iter_mut().find(|(other, _)| *other == name) {
                Some((_, machines)) => machines.push(*id),
                None => units.push((name, vec![*id])),
            }
        }
        let unit = |(name, machines)| {
            let mut fault = fault.clone();
            *fault.target_mut().machines_mut().expect("it hits machines") = machines;
            Unit { fault, name }
        };
        units.into_iter().map(unit).collect()
    }

    /// Gives each machine of a fault its own beginning within `over` after `span.0`.
    pub(super) fn spread_over(
        &mut self,
        written: &file::Fault,
        over: Span,
        path: &str,
        span: (Time, Option<Time>),
        drafts: Vec<Draft>,
    ) -> Vec<FaultPlan> {
        let path = at(path, "spreadOver");
        if drafts.iter().any(|draft| draft.lookup.is_some() || draft.fault.target().machines().is_none()) {
            let message = "\"spreadOver\" needs machines that are known in advance".to_owned();
            self.error(&path, message, |error| error.expecting("a fault of machines, without nodesOf and leaders"));
            return Vec::new();
        }
        if let Some(until) = written.until.filter(|until| until.0 <= written.at.0 + over.0) {
            let message =
                format!("the fault would end at {}, before it reaches all machines", format_duration(until.0));
            self.error(&path, message, |error| error.expecting("\"for\", or a later \"until\""));
        }
        self.instant(Span(written.at.0 + over.0), &path);
        let (begin, end) = span;
        let mut spread = Vec::new();
        for draft in drafts {
            let what = draft.stream_name(written);
            let group = draft.group(written);
            self.warn_of_later_machines(&draft, &path);
            for unit in self.split(&draft.fault, file::Each::Machine) {
                let mut stream = self.random_stream(&format!("spread {what} {}", unit.name));
                let late = stream.duration_between(Duration::ZERO, over.0);
                let until = end.map(|end| if written.until.is_some() { end } else { end + late });
                let whom = unit.name;
                let one = Draft::new(&what, whom, unit.fault);
                let plan = one.plan(written, begin + late, until);
                spread.push(FaultPlan { drawn: Some(group.clone()), ..plan });
            }
        }
        spread.order_by_key(|fault| fault.at);
        spread
    }
}

impl Draft {
    /// The fault's part in the names of random streams.
    fn stream_name(&self, written: &file::Fault) -> String {
        written.description.clone().unwrap_or_else(|| self.what.clone())
    }

    /// The common description of all faults that are drawn for one entry of the scenario. It
    /// doesn't depend on the seed.
    fn group(&self, written: &file::Fault) -> Name {
        match (&written.description, &self.random) {
            (Some(description), _) => Name::new(description),
            (None, Some(random)) if self.lookup.is_none() => Name::from(format!("{} {random}", self.what)),
            (None, _) => Name::from(self.description()),
        }
    }
}

/// Leaves only a share of the fault's machines, chosen at random.
fn hit_share(fault: &mut Fault, share: f64, stream: &mut Stream) {
    if let Some(machines) = fault.target_mut().machines_mut() {
        stream.shuffle(machines);
        machines.truncate(Choice::Share(share).count_among(machines.len()));
        machines.order();
    }
}
