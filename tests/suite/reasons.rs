//! The data beside the texts of facts: reports read it instead of the texts, and records of earlier
//! versions get it back.

use clustersim_base::Name;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Detail;
use clustersim_report::page::{Interest, Page};
use clustersim_report::{Report, story};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Entry;
use clustersim_simulator::engine::record::Record;

use crate::runs;

/// Runs with refused evictions, evictions by a kubelet, failed pulls, roll-outs and faults.
fn records() -> Vec<Record> {
    let incidents = ["blocked-drain", "evicted", "missing-image", "stateful-rollback", "lost-stateful-node"];
    let simulate = |name| runs::simulate(&format!("tests/incidents/{name}.yaml"), 1, &[], Options::default());
    incidents.map(simulate).into()
}

#[test]
fn a_record_with_texts_only_gets_the_same_data_as_a_new_one() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("record.bin.zst");
    for mut record in records() {
        // No text has what only the host or the observer knows.
        for entry in &mut record.facts {
            let is_new = |it: &mut Box<Detail>| {
                matches!(
                    **it,
                    Detail::Setback(_) | Detail::LostEndpoints { .. } | Detail::EndedByProgram | Detail::InitCompleted
                )
            };
            entry.fact.detail.take_if(is_new);
        }
        let mut old = Record { has_reasons: false, ..record.clone() };
        // The reasons of failed steps are not restored: the record lists these steps with them.
        let is_restored = |entry: &&mut Entry| !matches!(entry.fact.what, What::StepFailed { .. });
        old.facts.iter_mut().filter(is_restored).for_each(|entry| entry.fact.detail = None);
        old.scenario.faults.iter_mut().for_each(|fault| fault.variant = Default::default());
        old.unfinished.iter_mut().for_each(|step| step.number = None);
        assert_ne!((&old.facts, &old.scenario), (&record.facts, &record.scenario), "{}", record.scenario.name);
        clustersim_report::save(&old, &file).unwrap();
        let read = clustersim_report::read(&file).unwrap();
        assert_eq!((&read.facts, &read.scenario), (&record.facts, &record.scenario));
        let numbers = |record: &Record| record.unfinished.iter().map(|step| step.number).collect::<Vec<_>>();
        assert_eq!(numbers(&read), numbers(&record));
    }
}

#[test]
fn other_texts_change_no_conclusion() {
    for record in records() {
        let mut reworded = record.clone();
        // A reader would no longer recognise the text, and tables still cut it at the same place.
        let mark = |text: &mut Name| *text = text.to_uppercase().into();
        for entry in &mut reworded.facts {
            match &mut entry.fact.what {
                What::FaultInjected { description: text, .. }
                | What::FaultEnded { description: text, .. }
                | What::StepBegan { description: text, .. }
                | What::StepDone { description: text, .. }
                | What::StepFailed { error: text, .. }
                | What::Changed { text, .. }
                | What::Decided { text, .. }
                | What::PullFailed { error: text, .. } => mark(text),
                _ => {}
            }
        }
        reworded.scenario.faults.iter_mut().for_each(|fault| mark(&mut fault.kind));
        reworded.unfinished.iter_mut().for_each(|step| mark(&mut step.reason));
        for (before, after) in outputs(&record).into_iter().zip(outputs(&reworded)) {
            assert_eq!(before.to_lowercase(), after.to_lowercase(), "{}", record.scenario.name);
        }
    }
}

/// The summary, the stories, and the states on the page.
fn outputs(record: &Record) -> Vec<String> {
    let report = Report::new(record);
    let mut texts = vec![clustersim_report::text::summary(&report, false)];
    let topics = ["pod/*", "node/*", "deployment/*", "statefulset/*", "step/*", "fault/*"];
    texts
        .extend(topics.map(|name| {
            story::explain(record, name, "default", None).map_or_else(|error| error, |story| story.text())
        }));
    texts.push(serde_json::to_string(&Page::new(&report, Interest::default()).items).unwrap());
    texts
}
