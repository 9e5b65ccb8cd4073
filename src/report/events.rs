//! The Event objects of a run, as the API server serves them.

use clustersim_apiserver::uid;
use clustersim_base::{Name, Order, Time, stable_hash};
use clustersim_simulator::engine::record::event_objects::{EventObject, EventVersion};
use serde_json::Value;

/// The Event objects that exist at `at`. `nodes`: the names of the nodes in the order of the plan.
pub fn served(events: &[EventObject], nodes: &[Name], at: Time) -> Vec<Value> {
    // The events have revisions of their own, since they are stored in an etcd of their own.
    let mut writes: Vec<Time> = events.iter().flat_map(EventObject::versions).map(|version| version.at).collect();
    writes.order();
    let revision = |version: &EventVersion| writes.partition_point(|write| *write <= version.at);
    let existing = events.iter().filter_map(|event| Some((event, event.version(at)?)));
    existing.map(|(event, version)| object(event, version, revision(version), nodes)).collect()
}

/// Every write of an Event object in the order of time, with the object after it.
pub fn writes<'e>(
    events: &'e [EventObject],
    nodes: &'e [Name],
) -> impl Iterator<Item = (&'e EventObject, &'e EventVersion, Value)> {
    let mut writes: Vec<_> = events.iter().flat_map(|event| event.versions().map(move |it| (event, it))).collect();
    writes.order_by_key(|(_, version)| version.at);
    (1..).zip(writes).map(|(revision, (event, version))| (event, version, object(event, version, revision, nodes)))
}

fn object(event: &EventObject, version: &EventVersion, revision: usize, nodes: &[Name]) -> Value {
    let mut served = event.to_json(version, &|node| nodes.get(node.0 as usize).cloned());
    let half = |part: i32| stable_hash(&("Event object", event.first, part));
    served["metadata"]["uid"] = uid(half(0), half(1)).as_str().into();
    served["metadata"]["resourceVersion"] = revision.to_string().into();
    served["metadata"]["creationTimestamp"] = event.created.at.truncate_to_second().to_rfc3339().into();
    served
}

#[cfg(test)]
mod tests {
    use clustersim_base::{Duration, SortedMap, SortedSet};
    use clustersim_scenario::Source;
    use clustersim_simulator::engine::Options;
    use clustersim_simulator::engine::record::Record;
    use clustersim_simulator::host::sim::Run;

    use super::*;
    use crate::saved;

    /// The roll-out that `tests/events/bad-rollout.json` was recorded from.
    const BAD_ROLLOUT: &str = r#"
version: 1
name: bad-rollout
duration: 95s
cluster:
  nodes: [{name: node, count: 6, capacity: {cpu: 4, memory: 8Gi}}]
  images: {list: {"registry.local/app:v1": {preloaded: true}, "registry.local/missing:v2": {missing: true}}}
workloadAt: 5s
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 10
      progressDeadlineSeconds: 60
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers:
          - name: main
            image: registry.local/app:v1
            resources: {requests: {cpu: 100m, memory: 64Mi}}
steps:
- {at: 14s, setImage: {workload: web, container: main, image: "registry.local/missing:v2"}}
- {at: 87s, setImage: {workload: web, container: main, image: "registry.local/app:v1"}}
"#;

    fn run() -> Run {
        let source = Source { file: "bad.yaml".to_owned(), text: BAD_ROLLOUT.as_bytes().to_vec(), folder: None };
        let loaded = clustersim_scenario::load(&source, &[]).unwrap_or_else(|errors| panic!("{}", errors[0]));
        Run::new(loaded.plan, Options::default())
    }

    fn nodes(record: &Record) -> Vec<Name> {
        record.scenario.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// An event as (object, type, reason, message), in the order of the first events.
    type Row = (String, String, String, String);

    /// Names the ReplicaSets `old` and `new` by their order, and the pods after them.
    fn roles(rows: &[Row]) -> SortedMap<String, SortedSet<Vec<String>>> {
        let mut sets: Vec<&str> = Vec::new();
        for (object, ..) in rows {
            if let Some(name) = object.strip_prefix("ReplicaSet/").filter(|name| !sets.contains(name)) {
                sets.push(name);
            }
        }
        let mut of_object: SortedMap<&str, Vec<String>> = SortedMap::new();
        for (object, kind, reason, _) in rows {
            // Whether the scheduler or the kubelet is first to report is chance.
            if reason != "Scheduled" {
                of_object.entry(object).or_default().push(format!("{kind} {reason}"));
            }
        }
        let role = |object: &str| {
            let (kind, name) = object.split_once('/').expect("an object has a kind and a name");
            let set = sets.iter().position(|set| name.starts_with(set));
            format!("{kind} {}", set.map_or("", |number| ["old", "new"][number]))
        };
        let mut roles: SortedMap<String, SortedSet<Vec<String>>> = SortedMap::new();
        for (object, reasons) in of_object {
            roles.entry(role(object)).or_default().insert(reasons);
        }
        roles
    }

    fn scaling(rows: &[Row]) -> Vec<String> {
        let of_deployment = rows.iter().filter(|(object, ..)| object == "Deployment/web");
        let without_name =
            |message: &str| message.split(' ').filter(|word| !word.starts_with("web-")).collect::<Vec<_>>().join(" ");
        of_deployment.map(|(.., message)| without_name(message)).collect()
    }

    #[test]
    fn a_bad_rollout_has_the_events_of_a_real_one_in_their_order() {
        let path = clustersim_test_support::repository().join("tests/events/bad-rollout.json");
        let recorded: Vec<SortedMap<String, String>> =
            serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
        let recorded: Vec<Row> = recorded
            .iter()
            .map(|row| (row["object"].clone(), row["type"].clone(), row["reason"].clone(), row["message"].clone()))
            .collect();
        let mut run = run();
        run.engine.run_until(run.end());
        let simulated: Vec<Row> = run
            .engine
            .recorder
            .event_objects
            .all()
            .iter()
            .filter(|event| !event.about.key.namespace().is_empty())
            .map(|event| {
                let kind = if event.warning { "Warning" } else { "Normal" };
                let key = &event.about.key;
                let object = format!("{}/{}", key.kind().name(), key.name());
                (object, kind.to_owned(), event.reason.to_string(), event.created.message.to_string())
            })
            .collect();
        assert_eq!(scaling(&simulated), scaling(&recorded));
        assert_eq!(roles(&simulated), roles(&recorded));
        let messages = |rows: &[Row]| {
            let of_image = rows.iter().filter(|(_, kind, ..)| kind == "Warning").map(|(.., message)| message.clone());
            of_image.collect::<SortedSet<String>>()
        };
        assert_eq!(messages(&simulated), messages(&recorded));
    }

    #[test]
    fn events_are_the_same_in_each_run_and_reading_them_changes_nothing() {
        let plain = {
            let mut run = run();
            run.engine.run_until(run.end());
            run.finish()
        };
        let mut read = run();
        let names = nodes(&plain);
        let mut at = read.plan.start;
        while at < read.end() {
            at += Duration::from_secs(5);
            read.engine.run_until(at);
            let served = served(read.engine.recorder.event_objects.all(), &names, at);
            assert_eq!(served, self::served(&plain.events, &names, at), "at {at}");
        }
        let read = read.finish();
        assert!(!plain.events.is_empty());
        assert_eq!((read.digest, read.trace_digest), (plain.digest, plain.trace_digest));
        assert_eq!(read.events, plain.events);

        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(saved::FILE);
        saved::save(&plain, &file).unwrap();
        assert_eq!(saved::read(&file).unwrap().events, plain.events);
    }
}
