//! A program written against the released library, with the paths and types that it had then. It
//! must compile and find the same kinds of results. Only figures may change, with corrections of
//! the model.

use std::path::Path;
use std::sync::Arc;

use clustersim::base::{Digest, Duration, FactId, Name, Time};
use clustersim::engine::Options;
use clustersim::engine::record::{
    Checkpoint, Column, Counts, Curve, Entry, EtcdSample, FaultInfo, NodeInfo, Record, Results, Role, Sample,
    ScenarioInfo, Unplaced, Verdict,
};
use clustersim::host::sim;
use clustersim::objects::Key;
use clustersim::report::{self, Report, ReportError, files};
use clustersim::scenario;
use clustersim::wire::fact::{Fact, Subject, What};
use clustersim::wire::history::HistoryEvent;
use clustersim::wire::{Address, Member};

fn play(path: &Path, settings: &[String]) -> (Record, String) {
    let source = scenario::find(path.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"));
    let loaded = scenario::load(&source, settings).unwrap_or_else(|errors| panic!("{}", errors[0]));
    assert_eq!(loaded.warnings.len(), 0);
    let options = Options { check_full: true, ..Options::default() };
    let mut seconds = 0;
    let record = sim::run(loaded.plan, options, &mut |progress| {
        assert!(progress.elapsed > Duration::ZERO && progress.events > 0);
        seconds += 1;
    });
    assert!(record.study.is_some() || seconds > 0);
    (record, loaded.resolved)
}

/// Reads a cluster's run: all fields of the record with their types.
fn cluster(record: &Record) {
    let ScenarioInfo { name, seed, start, end, nodes, etcd_members, faults, traffic, .. } = &record.scenario;
    assert_eq!((name.as_str(), *seed, *etcd_members, nodes.len()), ("shop", 7, 3, 4));
    assert_eq!(end.since(*start), Duration::from_secs(360));
    let NodeInfo { name, zone, cpu_milli, memory_bytes, .. } = &nodes[1];
    assert_eq!((name.as_str(), zone.as_str(), *cpu_milli, *memory_bytes), ("worker-2", "b", 4000, 16 << 30));
    let service: &Key = &traffic[0];
    assert_eq!((service.namespace(), service.name()), ("default", "web"));

    let fault: &FaultInfo = &faults[2];
    assert_eq!((&*fault.kind, &*fault.targets[0], fault.drawn.as_ref()), ("power loss", "worker-2", None::<&Name>));
    assert_eq!((fault.at, fault.until), (*start + Duration::from_secs(180), Some(*start + Duration::from_secs(230))));

    // The first pod that was bound after the power loss, back to what caused it.
    let moved: &Entry = record
        .facts
        .iter()
        .find(|entry| entry.at > fault.at && matches!(entry.fact.what, What::PodBound { .. }))
        .unwrap();
    let id: FactId = moved.id;
    assert_eq!(record.fact(id), Some(moved));
    let Fact { subject, what, .. } = &moved.fact;
    let (Subject::Object(pod), What::PodBound { node, revision, .. }) = (subject, what) else { panic!("{moved:?}") };
    assert!(pod.name().starts_with("web-") && node.starts_with("worker-") && revision.get() > 0);
    let first: &Entry = record.chain(id).last().unwrap();
    assert!(first.at < moved.at, "{first:?}");
    let texts = record.facts.iter().filter_map(|entry| match &entry.fact.what {
        What::Changed { text, .. } => Some(text.as_str()),
        _ => None,
    });
    assert!(texts.into_iter().any(|text| text == "scaled to 5"));
    let led = |entry: &&Entry| matches!(entry.fact.what, What::BecameLeader { .. });
    let leader = record.facts.iter().find(led).unwrap();
    assert!(matches!(leader.fact.subject, Subject::Actor(Address::Etcd(Member(1..=3)))));

    let Sample { at, nodes, etcd, .. } = record.samples.last().unwrap();
    let requested: &Arc<[(u32, i64, i64)]> = nodes;
    assert_eq!((*at, requested.len(), etcd.len()), (*end, 4, 3));
    let member: &EtcdSample = etcd.iter().find(|member| member.role == Role::Leader).unwrap();
    assert!(member.applied <= member.commit && member.db_bytes > 0);

    let failed: Vec<&Verdict> = record.expectations.iter().filter(|verdict| verdict.failed()).collect();
    assert_eq!(failed.len(), 2);
    let Checkpoint { at, outcome, .. } = record.checkpoints.last().unwrap();
    let (at, outcome): (Time, Digest) = (*at, *outcome);
    assert_eq!((at, outcome), (*end, record.digest));
    let Counts { revisions, .. } = record.counts;
    assert!(revisions > 500);
    assert!(record.violations.is_empty());
}

fn store(record: &Record) {
    let called = record.history.iter().filter(|(_, event)| matches!(event, HistoryEvent::Called(..))).count();
    assert_eq!(called, 282);
}

fn study(record: &Record) {
    let results: &Results = record.study.as_ref().unwrap();
    let curve: &Curve = &results.curve;
    let column: &Column = &curve.columns[100];
    assert_eq!((column.allocation, results.placements.len()), (Some(9255), 37));
    let unplaced: &Vec<Unplaced> = &results.unplaced;
    assert_eq!(unplaced.iter().map(|group| group.pods).sum::<u64>(), 10);
}

fn write(record: &Record, resolved: &str, folder: &Path) -> Result<(), ReportError> {
    files::make_folder(folder)?;
    report::write_all(record, resolved, folder, false)?;
    assert!(folder.join("recovery.csv").is_file() && folder.join("summary.json").is_file());
    let report = Report::new(record);
    assert_eq!(report.recovery.len(), 5);
    let text = report::text::summary(&report, false);
    assert!(text.ends_with(&format!("digest {}\n", record.digest)));
    files::write_whole(folder, "summary.txt", |path| std::fs::write(path, &text))
}

#[test]
fn a_program_finds_what_it_found() {
    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/0.1.0/scenarios");
    let (shop, resolved) = play(&scenarios.join("shop.yaml"), &[]);
    assert_eq!(shop.digest.to_string().len(), 32);
    cluster(&shop);
    let folder = tempfile::tempdir().unwrap();
    write(&shop, &resolved, folder.path()).unwrap_or_else(|error| panic!("{error}"));
    store(&play(&scenarios.join("store.json"), &["seed=1".to_owned()]).0);
    study(&play(&scenarios.join("gpus.json"), &[]).0);
}
