//! The conclusions about leaders: of etcd, and of the components that lead through a Lease.

use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::Decision;
use clustersim_protocol::wire::{Address, Member};
use clustersim_simulator::engine::obstacle::Refusal;
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record, Sample};

use super::world::World;
use super::{capital, is_from_outside, since};
use crate::causes::of_control_plane;
use crate::story::object::Led;
use crate::story::{causes, words};

/// What the facts say about a group of processes that elect a leader.
#[derive(Default)]
struct Group<'r> {
    leader: Option<(Address, &'r Entry)>,
    /// How the last leader lost its role, if there is none.
    lost: Option<(Address, &'r Entry)>,
    /// How often the leader changed, without the first election.
    changes: usize,
    down: SortedSet<Address>,
    /// The members that ask for votes, and when each began to.
    candidates: SortedMap<Address, &'r Entry>,
}

fn group<'r>(world: &World<'r>, belongs: fn(&Address) -> bool) -> Group<'r> {
    let mut group = Group::default();
    for entry in world.record.facts.iter().take_while(|entry| entry.at <= world.at) {
        let Subject::Actor(address) = &entry.fact.subject else { continue };
        if !belongs(address) {
            continue;
        }
        let leads = group.leader.is_some_and(|(leader, _)| leader == *address);
        match entry.fact.what {
            What::BecameLeader { .. } | What::Leading => {
                group.changes += usize::from(group.leader.is_some() || group.lost.is_some());
                (group.leader, group.lost) = (Some((*address, entry)), None);
            }
            What::Started => {
                group.down.remove(address);
            }
            What::Stopped => {
                group.down.insert(*address);
            }
            _ => {}
        }
        let ends = matches!(
            entry.fact.what,
            What::Stopped
                | What::StoppedLeading
                | What::BecameFollower { .. }
                | What::BecameCandidate { .. }
                | What::LeftCluster
        );
        if matches!(entry.fact.what, What::BecameCandidate { .. }) {
            group.candidates.entry(*address).or_insert(entry);
        } else if ends || matches!(entry.fact.what, What::BecameLeader { .. }) {
            group.candidates.remove(address);
        }
        if leads && ends {
            (group.leader, group.lost) = (None, Some((*address, entry)));
        }
    }
    group
}

/// `, because of a fault: kill of etcd-1, at 30.0 s`. Without a known cause, the faults that were
/// under way.
fn reason(record: &Record, entry: &Entry) -> String {
    let chain = causes(record, entry);
    let refusal = chain.iter().find_map(|cause| match cause.fact.decision() {
        Decision::Webhook { refusal, .. } => Refusal::parse(refusal),
        _ => None,
    });
    let root = chain.last().copied();
    let outside =
        root.filter(|root| is_from_outside(root)).map(|root| format!(", because {}", words::reason(record, root)));
    if let Some(refusal) = refusal {
        let (cause, outside) = (refusal.cause(), outside.unwrap_or_default());
        return format!(", because the API server refused each renewal of the Lease: {cause}{outside}");
    }
    let lasts = |fault: &&FaultInfo| fault.at <= entry.at && entry.at < fault.end(record.scenario.end);
    let faults: Vec<&str> = record.scenario.faults.iter().filter(lasts).map(|it| it.description.as_str()).collect();
    outside.unwrap_or_else(|| match (faults.is_empty(), root) {
        (false, _) => format!(", while a fault was under way: {}", faults.join("; ")),
        (true, Some(root)) => format!(", because {}", words::reason(record, root)),
        (true, None) => String::new(),
    })
}

/// A time in which a component had no leader.
pub struct Leaderless {
    pub from: Time,
    /// `None` if it lasted until the end.
    pub until: Option<Time>,
    /// The position of the fact that reports the loss.
    pub fact: usize,
    /// `kube-scheduler had no leader from 180.0 s to 558.2 s`
    pub what: String,
    /// The same with its cause.
    pub words: String,
}

/// The times in which a component had lost its leader.
pub fn leaderless(record: &Record, led: Led) -> Vec<Leaderless> {
    let (mut leader, mut found) = (None, Vec::<(&Entry, Option<Time>)>::new());
    for entry in record.notable_entries() {
        match (&entry.fact.subject, &entry.fact.what) {
            (Subject::Actor(address), What::Leading) if of_lease(led)(address) => {
                leader = Some(address);
                found.last_mut().into_iter().for_each(|(_, until)| _ = until.get_or_insert(entry.at));
            }
            (Subject::Actor(address), What::Stopped | What::StoppedLeading) if leader == Some(address) => {
                leader = None;
                found.push((entry, None));
            }
            _ => {}
        }
    }
    let name = if led == Led::Scheduler { "kube-scheduler" } else { "kube-controller-manager" };
    let describe = |(lost, until): (&Entry, Option<Time>)| {
        let (from, why) = (since(record, lost.at), reason(record, lost));
        let what = match until {
            Some(until) => format!("{name} had no leader from {from} to {}", since(record, until)),
            None => format!("{name} has had no leader since {from}"),
        };
        let fact = record.facts.partition_point(|entry| entry.id < lost.id);
        Leaderless { from: lost.at, until, fact, words: format!("{what}{why}"), what }
    };
    found.into_iter().map(describe).collect()
}

/// Why nothing started the runs of a CronJob that were due at these times, as a clause.
/// `None` unless the control plane was out of order at the first of them.
pub fn missed_because(record: &Record, due: &[Time]) -> Option<String> {
    // A run is missed after a minute.
    let (due, late) = (*due.first()?, *due.first()? + Duration::from_secs(59));
    let mut times = leaderless(record, Led::ControllerManager).into_iter();
    times.find(|it| it.from <= late && it.until.is_none_or(|until| until > late)).map(|it| it.words).or_else(|| {
        let fault = &record.scenario.faults[of_control_plane(record, due..=due)?];
        let is_idle = |entry: &Entry| entry.fact.what.revision().is_none() || !(due..late).contains(&entry.at);
        record
            .facts
            .iter()
            .all(is_idle)
            .then(|| format!("the cluster changed nothing, because of a fault: {}", fault.description))
    })
}

fn changes(changes: usize) -> String {
    match changes {
        0 => String::new(),
        1 => "; the leader changed once".to_owned(),
        changes => format!("; the leader changed {changes} times"),
    }
}

pub fn etcd(world: &World) -> Vec<String> {
    let group = group(world, |address| matches!(address, Address::Etcd(_)));
    if let Some((leader, entry)) = group.leader {
        let change = if group.changes > 0 { before(world, entry) } else { String::new() };
        let mut lines =
            vec![format!("{leader} has led since {}{change}{}", since(world.record, entry.at), changes(group.changes))];
        // A leader that is paused can't notice that it has lost its followers.
        lines.extend(group.candidates.iter().filter(|(_, began)| began.id > entry.id).map(|(member, began)| {
            let (at, why) = (since(world.record, began.at), reason(world.record, began));
            format!("{member} no longer hears from {leader} and has asked for votes since {at}{why}")
        }));
        lines.extend(full(world).map(|text| capital(&text)));
        return lines;
    }
    let voters: Vec<Member> = voters(world);
    let up = voters.iter().filter(|member| !group.down.contains(&Address::Etcd(**member))).count();
    let majority = voters.len() / 2 + 1;
    let (from, why) = match group.lost {
        Some((_, entry)) => (format!("No leader since {}", since(world.record, entry.at)), reason(world.record, entry)),
        None => ("There was never a leader".to_owned(), String::new()),
    };
    let votes = if up < majority {
        format!(
            "{up} of {} members {} up, and a majority is {majority}",
            voters.len(),
            if up == 1 { "is" } else { "are" }
        )
    } else {
        format!("{up} of {} members are up, but no candidate got the {majority} votes of a majority", voters.len())
    };
    vec![format!("{from}: {votes}{why}")]
}

/// What keeps the whole cluster from acting at this time: a component without a leader, or a store
/// that takes no writes. Nothing else in the cluster can change meanwhile.
pub fn outages(world: &World) -> Vec<String> {
    let lost = |belongs| group(world, belongs).lost.map(|(_, entry)| entry);
    let no_leader =
        |what: &str, entry: &Entry| format!("{what} has had no leader since {}", since(world.record, entry.at));
    if let Some(entry) = lost(|address| matches!(address, Address::Etcd(_))) {
        return vec![format!(
            "{}, so the cluster can store no change{}",
            no_leader("etcd", entry),
            reason(world.record, entry)
        )];
    }
    if let Some(full) = full(world) {
        return vec![format!("The cluster can store no change: etcd {full}")];
    }
    let manager = lost(of_lease(Led::ControllerManager));
    let scheduler = lost(of_lease(Led::Scheduler));
    let manager = manager.map(|entry| {
        let why = reason(world.record, entry);
        format!("{}, so nothing reacts to changes{why}", no_leader("kube-controller-manager", entry))
    });
    let scheduler = scheduler.map(|entry| {
        format!("{}, so no pod gets a node{}", no_leader("kube-scheduler", entry), reason(world.record, entry))
    });
    manager.into_iter().chain(scheduler).collect()
}

/// `has refused all writes since 20.0 s: its database reached the quota with 8.0 MB`
fn full(world: &World) -> Option<String> {
    let samples = &world.record.samples;
    let until = samples.partition_point(|sample| sample.at <= world.at);
    let is_full = |sample: &&Sample| sample.etcd.iter().any(|member| member.no_space);
    let first = samples[..until].iter().rev().take_while(is_full).last()?;
    let bytes = first.etcd.iter().map(|member| member.db_bytes).max().unwrap_or(0);
    let (at, megabytes) = (since(world.record, first.at), bytes / 100_000);
    Some(format!(
        "has refused all writes since {at}: its database reached the quota with {}.{} MB; compact and defragment it, then \
         disarm the alarm",
        megabytes / 10,
        megabytes % 10
    ))
}

/// Why the leader before this one lost its role.
fn before(world: &World, elected: &Entry) -> String {
    let earlier = world.record.facts.iter().take_while(|entry| entry.id < elected.id);
    let lost = earlier.filter(|entry| {
        let is_member = matches!(entry.fact.subject, Subject::Actor(Address::Etcd(_)));
        is_member && matches!(entry.fact.what, What::BecameLeader { .. })
    });
    let Some(Subject::Actor(old)) = lost.last().map(|entry| &entry.fact.subject) else {
        return String::new();
    };
    let why = reason(world.record, elected);
    if why.is_empty() { format!(", after {old}") } else { why }
}

/// The voting members according to the last change of the membership.
fn voters(world: &World) -> Vec<Member> {
    let facts = world.record.facts.iter().take_while(|entry| entry.at <= world.at);
    let last = facts.filter_map(|entry| match &entry.fact.what {
        What::Membership { voters, .. } => Some(voters.clone()),
        _ => None,
    });
    last.last().unwrap_or_else(|| (1..=world.record.scenario.etcd_members).map(Member).collect())
}

pub fn lease(world: &World, led: Led) -> Vec<String> {
    let group = group(world, of_lease(led));
    let mut lines = Vec::new();
    match (group.leader, group.lost) {
        (Some((leader, entry)), _) => {
            let why = if group.changes > 0 { reason(world.record, entry) } else { String::new() };
            let changes = changes(group.changes);
            lines.push(format!("{leader} has led since {}{why}{changes}", since(world.record, entry.at)));
        }
        (None, Some((last, entry))) => {
            lines.push(format!(
                "No leader since {}: {last} was the last{}",
                since(world.record, entry.at),
                reason(world.record, entry)
            ));
        }
        (None, None) => lines.push("There was never a leader".to_owned()),
    }
    lines.extend(given_up(world, led));
    lines
}

/// Leaders that could not renew the Lease in time, by cause.
fn given_up(world: &World, led: Led) -> Vec<String> {
    let belongs = of_lease(led);
    let mut found: SortedMap<String, (&Entry, String, usize)> = SortedMap::new();
    for entry in world.record.facts.iter().take_while(|entry| entry.at <= world.at) {
        match &entry.fact.subject {
            Subject::Actor(address) if belongs(address) && entry.fact.what == What::StoppedLeading => {
                found.entry(reason(world.record, entry)).or_insert_with(|| (entry, address.to_string(), 0)).2 += 1;
            }
            _ => {}
        }
    }
    let line = |(why, (entry, who, times)): (String, (&Entry, String, usize))| {
        let more = if times > 1 { format!(", as {} more times later", times - 1) } else { String::new() };
        format!(
            "{who} could not renew the Lease in time and gave it up at {}{why}{more}",
            since(world.record, entry.at)
        )
    };
    found.into_iter().map(line).collect()
}

/// Whether a process is one of those that elect their leader through this Lease.
fn of_lease(led: Led) -> fn(&Address) -> bool {
    match led {
        Led::ControllerManager => |address| matches!(address, Address::Manager(_)),
        Led::Scheduler => |address| matches!(address, Address::Scheduler(_)),
    }
}
