//! Raft in whole etcd clusters: transcripts, and safety under random faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Term};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{Answer, LeaseId, Op, Operation, Txn, Value};
use clustersim_protocol::wire::raft::{Body, Configuration, Message};
use clustersim_simulator::engine::checks::members::Members;

use crate::etcd_world::{World, member, run_directory, world_command};

fn put(key: &str, value: &str) -> Operation {
    let put = Op::put(key.into(), Value::bytes(value.as_bytes()), LeaseId::default());
    Operation::Txn(Txn::unconditional(put).into())
}

fn run(slot: &mut Option<World>, command: &str, output: &mut String) {
    if world_command(slot, command, output) {
        return;
    }
    let world = slot.as_mut().unwrap();
    let words: Vec<&str> = command.split_whitespace().collect();
    match words[..] {
        // A write, and how long to wait for its answer.
        ["put", to, key, value, "within", limit] => {
            let to = member(world, to);
            let id = world.request(to, put(key, value));
            world_command(slot, &format!("run {limit}"), output);
            let world = slot.as_mut().unwrap();
            match world.answer(id).map(|response| &response.result) {
                None => writeln!(output, "{to} put {key}: no answer"),
                Some(Ok(_)) => {
                    writeln!(output, "{to} put {key}: ok at revision {}", world.answer(id).unwrap().revision)
                }
                Some(Err(error)) => writeln!(output, "{to} put {key}: {error:?}"),
            }
            .unwrap();
        }
        // A command of etcdctl, sent to a member, with up to 100 ms for the answer.
        ["at", at, ..] => {
            let at = member(world, at);
            let operation = match words[2..] {
                ["member", "add", new] => Operation::MemberAdd { member: member(world, new), learner: false },
                ["member", "add", new, "--learner"] => {
                    Operation::MemberAdd { member: member(world, new), learner: true }
                }
                ["member", "promote", learner] => Operation::MemberPromote { member: member(world, learner) },
                ["member", "remove", old] => Operation::MemberRemove { member: member(world, old) },
                ["member", "replace", old, new] => {
                    Operation::MemberReplace { leaves: member(world, old), joins: member(world, new) }
                }
                ["member", "list"] => Operation::MemberList,
                ["move-leader", to] => Operation::MoveLeader { to: member(world, to) },
                _ => panic!("unknown command: {command}"),
            };
            let id = world.request(at, operation);
            world_command(slot, "run 100ms", output);
            let answer = match slot.as_ref().unwrap().answer(id).map(|response| &response.result) {
                None => "no answer".to_owned(),
                Some(Ok(Answer::Members(configuration))) => shown(configuration),
                Some(Ok(other)) => format!("{other:?}"),
                Some(Err(error)) => format!("{error:?}"),
            };
            writeln!(output, "{}: {answer}", words[2..].join(" ")).unwrap();
        }
        _ => panic!("unknown command: {command}"),
    }
}

/// A configuration as text, such as `voters 1 2 3, leaving 1 2, learners 4`.
fn shown(configuration: &Configuration) -> String {
    let Configuration { voters, outgoing, learners, removed, .. } = configuration;
    let parts = [("voters", voters), ("leaving", outgoing), ("learners", learners), ("removed", removed)];
    let part = |(name, members): (&str, &Vec<Member>)| {
        let numbers: Vec<String> = members.iter().map(|member| member.0.to_string()).collect();
        format!("{name} {}", numbers.join(" "))
    };
    parts.into_iter().filter(|(_, members)| !members.is_empty()).map(part).collect::<Vec<String>>().join(", ")
}

#[test]
fn members_behave_as_the_transcripts_say() {
    run_directory("raft", run);
}

/// Simulates random kills, power losses, partitions, slow disks and writes. After each round, no
/// term has two leaders and no committed entry is lost or replaced. In the end all members agree
/// and every acknowledged write exists. With `spares`, members are also added and removed, and logs
/// are short, so that members exchange snapshots.
fn survive(seed: u64, members: u16, spares: u16) {
    println!("seed {seed}, {members} members, {spares} spares");
    let mut stream = Seed(seed).stream("faults");
    let mut world = World::new(members, seed);
    world.keeps_databases = seed.is_multiple_of(2);
    if spares > 0 {
        (world.config.snapshot_count, world.config.snapshot_catchup_entries) = (15, 5);
        (1..=spares).for_each(|spare| world.add_machine(Member(members + spare)));
    }
    let members = members + spares;
    world.start_all();
    let (mut leaders, mut committed) = (BTreeMap::new(), BTreeMap::new());
    let (mut written, mut changes): (Vec<(u64, String)>, Vec<u64>) = Default::default();
    for round in 0..120 {
        let victim = Member(1 + stream.below(u64::from(members)) as u16);
        match stream.below(10) {
            0 if world.is_up(victim) => world.stop(victim, stream.chance(0.7)),
            1 => {
                let group: BTreeSet<Member> = world.members().into_iter().filter(|_| stream.chance(0.5)).collect();
                let rest = world.members().into_iter().filter(|member| !group.contains(member)).collect();
                world.partition(vec![group, rest]);
            }
            2 => world.partition(Vec::new()),
            3 => world.set_sync(victim, Duration::from_millis(1 + stream.below(50))),
            4 if stream.chance(0.2) => world.set_sync(victim, Duration::from_millis(1500)),
            5 | 6 => {
                for member in world.members() {
                    if !world.is_up(member) {
                        world.start(member);
                    }
                }
            }
            7 | 8 if spares > 0 => {
                let [one, other, at] = [(); 3].map(|()| Member(1 + stream.below(u64::from(members)) as u16));
                let operation = match stream.below(6) {
                    0 => Operation::MemberAdd { member: one, learner: true },
                    1 => Operation::MemberAdd { member: one, learner: false },
                    2 => Operation::MemberPromote { member: one },
                    3 => Operation::MemberRemove { member: one },
                    4 => Operation::MemberReplace { leaves: one, joins: other },
                    _ => Operation::MoveLeader { to: one },
                };
                let at = world.leader().unwrap_or(at);
                if world.is_up(at) {
                    changes.push(world.request(at, operation));
                }
            }
            _ => {}
        }
        for n in 0..stream.below(4) {
            let to = Member(1 + stream.below(u64::from(members)) as u16);
            if world.is_up(to) {
                let key = format!("{round}-{n}");
                written.push((world.request(to, put(&key, "x")), key));
            }
        }
        let most = if stream.chance(0.3) { 2500 } else { 30 };
        world.run_for(Duration::from_millis(1 + stream.below(most)));
        world.check(&mut leaders, &mut committed);
    }
    world.partition(Vec::new());
    for member in world.members() {
        world.set_sync(member, Duration::from_millis(1));
        if !world.is_up(member) {
            world.start(member);
        }
    }
    world.run_for(Duration::from_secs(20));
    world.check(&mut leaders, &mut committed);
    let leader = world.leader().expect("there is a leader in the end");
    let first = world.status(leader).unwrap();
    let configuration = world.actor(leader).unwrap().configuration().unwrap().clone();
    let mut acknowledged = 0;
    for member in configuration.members() {
        let status = world.status(member).unwrap();
        assert_eq!(
            (status.applied, status.revision, status.leader),
            (first.applied, first.revision, Some(leader)),
            "{member}"
        );
        assert_eq!(world.actor(member).unwrap().configuration(), Some(&configuration), "{member}");
        for (id, key) in &written {
            if world.answer(*id).is_some_and(|response| response.result.is_ok()) {
                acknowledged += 1;
                assert!(world.actor(member).unwrap().store().unwrap().get(key).is_some(), "{member} lost {key}");
            }
        }
    }
    let changed =
        changes.iter().filter(|id| world.answer(**id).is_some_and(|response| response.result.is_ok())).count();
    assert!(spares == 0 || changed > 0, "no membership change succeeded");
    assert!(acknowledged > 0, "no write was acknowledged");
}

#[test]
fn three_members_survive_random_faults() {
    (0..12).for_each(|seed| survive(seed, 3, 0));
}

#[test]
fn five_members_survive_random_faults() {
    (100..106).for_each(|seed| survive(seed, 5, 0));
}

#[test]
fn clusters_with_changing_membership_survive_random_faults() {
    (200..230).for_each(|seed| survive(seed, 3, 4));
}

/// Gives the checks the members of one cluster, and then those of another cluster under the same
/// names. The checks must find the contradictions.
#[test]
fn checks_find_members_whose_state_contradicts_their_past() {
    let mut found: BTreeSet<&str> = BTreeSet::new();
    for seed in 0..40 {
        let grown = |seed: u64, writes: u32| {
            let mut world = World::new(3, seed);
            world.start_all();
            world.run_for(Duration::from_secs(4));
            for number in 0..writes {
                let leader = world.leader().expect("three members elect a leader");
                world.request(leader, put("key", &format!("{seed} {number}")));
                world.run_for(Duration::from_millis(100));
            }
            world
        };
        let (one, other) = (grown(seed, 6), grown(seed + 100, 3));
        let mut checks = Members::default();
        let mut violations = Vec::new();
        for member in one.members() {
            checks.step_done(member, one.actor(member).unwrap(), &mut violations);
        }
        assert!(violations.is_empty() || violations.iter().all(|text| text.contains("on no quorum")), "{violations:?}");
        violations.clear();
        for member in other.members() {
            checks.step_done(member, other.actor(member).unwrap(), &mut violations);
        }
        let parts = [
            "went back",
            "has a different entry",
            "two leaders in term",
            "replaced entries after",
            "but another member committed it with term",
            "without index",
        ];
        found.extend(parts.into_iter().filter(|part| violations.iter().any(|text| text.contains(part))));
        let mut violations = Vec::new();
        for to in [Member(2), Member(3), Member(2)] {
            let message = Message { from: Member(1), to, term: Term(9), body: Body::VoteResponse { granted: true } };
            checks.message_sent(&message, &mut violations);
        }
        assert_eq!(violations, ["etcd-1 voted in term 9 for etcd-2, and then for etcd-3"]);
        // The member has sent messages in term 9 and restarts with an older term.
        checks.started(Member(1));
        violations.clear();
        checks.step_done(Member(1), one.actor(Member(1)).unwrap(), &mut violations);
        assert!(violations.iter().any(|text| text.contains("but had sent messages in term 9")), "{violations:?}");
    }
    assert!(found.len() >= 4, "{found:?}");
}
