//! Judges what admission does to the changes, as far as the simulation can't show it.
//!
//! The API server simulates whether a webhook is reached, but not what its code answers. So a
//! webhook or policy is assumed to admit again what it has admitted before, and every other request
//! that it sees makes the verdict unsure. This module also finds the harm that only a later pod
//! would meet: a webhook that is left without pods.

use clustersim_analysis::model::path_name;
use clustersim_apiserver::webhooks::{Access, Match, Operation, Request, Route, Subresource, Webhook};
use clustersim_apiserver::{CallFailure, Premises, Refusal};
use clustersim_base::{Set, SortedSet};
use clustersim_objects::{Key, Kind, Labels, Object};
use clustersim_simulator::engine::plan::Action;
use clustersim_simulator::engine::remedy::Remedy;

use super::reviewers::{self, Reviewer};
use super::{About, Class, Explanation, FOR_GOOD, Finding, GivesWayTo, Risk};
use crate::Assumption;
use crate::change::experiment::{Experiment, targets};
use crate::judge::rules::{fields, policies};
use crate::run::ObservedRun;
use crate::state::{self, Objects};
use clustersim_apiserver::policies::{MUTATING_POLICY, POLICY};
use clustersim_protocol::wire::fact::{Subject, What};

/// A write that the changes make or cause.
struct Write<'c> {
    access: Access,
    /// The object, or the workload of the pod.
    about: Key,
    labels: [&'c Labels; 2],
    /// Whether the cluster has never seen such an object or template.
    is_new: bool,
    /// For example `new pods in shop`.
    words: String,
}

/// The webhooks and policies whose answers matter, and are not known.
pub fn unknown_answers(run: &ObservedRun) -> Vec<Finding> {
    let (before, after) = (reviewers::all(&run.before), unevaluated(run));
    if before.is_empty() && after.is_empty() {
        return Vec::new();
    }
    let writes = all_writes(run);
    let mut unknown = Vec::from_iter(after.iter().filter_map(|it| unknown_answer(run, it, &before, &writes)));
    unknown.extend(before.iter().filter_map(|reviewer| lost_mutation(run, reviewer, &after)));
    let mut seen: Set<About> = Set::default();
    unknown.retain(|finding| seen.insert(finding.subject.clone()));
    unknown.into_iter().map(|finding| finding.giving_way(GivesWayTo::Any)).collect()
}

pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let (premises, reviewers) = (premises(run.experiment), unevaluated(run));
    let writes = if reviewers.is_empty() { Vec::new() } else { all_writes(run) };
    let sees = |reviewer: &Reviewer, write: &Write| sees(run, reviewer, write, run.observer().objects()) != Match::No;
    let names = |is_meant: &dyn Fn(&Reviewer) -> bool| -> SortedSet<String> {
        let asked = reviewers.iter().filter(|it| is_meant(it) && writes.iter().any(|write| sees(it, write)));
        asked.map(|reviewer| reviewer.key.name().to_owned()).collect()
    };
    let is_repeated = |it: &Reviewer| writes.iter().any(|write| !write.is_new && sees(it, write));
    let is_outside = |webhook: &Webhook| route(webhook, run.observer().objects()) == Ok(Route::Outside);
    let is_unknown = |webhook: &Webhook| webhook.service.is_some() && premises.simulated_service(webhook).is_none();

    let amended =
        run.starting().filter(|key| premises.amendments.contains_key(&(key.namespace().into(), key.name().into())));
    let all = [
        (
            "the webhook {} admits unchanged pods and templates again, as it has before",
            names(&|it| it.webhook.as_ref().is_some_and(|webhook| !premises.describes(webhook)) && is_repeated(it)),
        ),
        (
            "the admission policy {} admits unchanged pods and templates again, as it has before",
            names(&|it| it.webhook.is_none() && is_repeated(it)),
        ),
        (
            "the webhook {} answers: its server is outside of the cluster",
            names(&|it| it.webhook.as_ref().is_some_and(|webhook| webhook.fails_closed && is_outside(webhook))),
        ),
        (
            "the webhook {} answers, although the dump lacks its Service or its pods",
            names(&|it| it.webhook.as_ref().is_some_and(is_unknown)),
        ),
        (
            "the matchConditions of the webhook {} are met",
            names(&|it| it.webhook.as_ref().is_some_and(|webhook| webhook.conditions.may_be_unknown())),
        ),
        ("admission changes new pods of {} as it has changed those in the dump", amended.map(path_name).collect()),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}

/// All webhooks, and the policies whose answers the run does not know.
fn unevaluated(run: &ObservedRun) -> Vec<Reviewer> {
    let known = evaluated(run);
    reviewers::all(run.observer().objects()).into_iter().filter(|it| !known.contains(&it.key)).collect()
}

/// The policies that have decided every write of the run.
fn evaluated(run: &ObservedRun) -> SortedSet<Key> {
    let edit = run.edit();
    let forecast = policies::forecast(&edit);
    // The simulated server mutates no subresources.
    let mutating =
        forecast.mutating.iter().filter(|it| it.defect().is_none() && it.matcher.sees_only_versions_of_workloads());
    let mut all: SortedSet<Key> = forecast.policies.iter().chain(mutating).map(|policy| policy.key.clone()).collect();
    // The API server records a decision about a policy only if it has assumed an answer.
    for entry in if all.is_empty() { &[][..] } else { run.recorder().facts() } {
        if let (Subject::Object(key), What::Decided { .. }) = (&entry.fact.subject, &entry.fact.what)
            && [POLICY, MUTATING_POLICY].contains(&key.kind())
        {
            all.remove(key);
        }
    }
    all
}

fn premises(experiment: &Experiment) -> &Premises {
    &experiment.plan.timings.apiserver.admission
}

/// The webhooks with `Fail` that the changes leave without a pod to call.
pub fn unreachable_webhooks(run: &ObservedRun) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    let is_changed = |key: &Key| run.written.contains(key) || run.touched.contains_key(key);
    // A pod on a lost node stays an endpoint if its webhook refuses the Node's status.
    let is_lost = |object: &&Object| object.as_pod().is_some_and(|pod| run.is_on_lost_node(pod));
    let alive = |key: &Key| run.get(key).filter(|object| !is_lost(object));
    for reviewer in reviewers::all(run.observer().objects()) {
        let Some(webhook) = reviewer.webhook.as_ref().filter(|webhook| webhook.fails_closed) else { continue };
        let mut slices = run.all(Kind::EndpointSlice).map(|(_, slice)| slice);
        let (Some((service, _)), Err(failure)) = (&webhook.service, webhook.route(&alive, &mut slices)) else {
            continue;
        };
        let (key, workloads) = (&reviewer.key, run.behind(service));
        let mut old = run.old(key).map(Webhook::all_of).into_iter().flatten();
        let was_broken =
            old.any(|old| old.name == webhook.name && old.fails_closed && route(&old, &run.before).is_err());
        let is_effect = is_changed(key) || is_changed(service) || workloads.iter().any(|it| is_changed(it));
        let is_assumed = premises(run.experiment).simulated_service(webhook).is_none();
        // The real pods of an assumed Service may be those that the changes end.
        if !is_effect || (was_broken && !is_assumed) || found.iter().any(|it| it.subject == key.into()) {
            continue;
        }
        let refusal = Refusal::WebhookFailed { webhook: webhook.name.clone(), url: webhook.url.clone(), failure };
        let blocks_itself = workloads.iter().any(|workload| {
            let write = run.object(workload).and_then(|object| new_pod(workload, object, false));
            write.is_some_and(|write| sees(run, &reviewer, &write, run.observer().objects()) == Match::Yes)
        });
        let what = if webhook.matcher.covers(Access::NEW_POD) { "new pod" } else { "request" };
        let own = if blocks_itself { ", including its own" } else { "" };
        let summary = format!("the webhook {} refuses every {what} that it covers{own}", key.name());
        let is_direct = run.written.contains(key) || !blocks_itself;
        let remedy = if is_direct {
            "give it a ready pod, or delete its configuration first".into()
        } else {
            Remedy::from(refusal.remedy())
        };
        let why = Explanation::new(refusal.cause()).instead(remedy);
        let why = if is_assumed { why.unsure("the dump may lack its Service or its pods") } else { why };
        found.push(Finding::new(Class::SystemComponent, key, summary, why).down_for(FOR_GOOD));
    }
    found
}

/// Why the answer of a webhook or policy is not known, if it matters.
fn unknown_answer(run: &ObservedRun, reviewer: &Reviewer, before: &[Reviewer], writes: &[Write]) -> Option<Finding> {
    let (name, can) = (reviewer.title(), if reviewer.is_mutating { "change or refuse" } else { "refuse" });
    let unknown =
        |summary: String, cause: String| Some(Finding::unknown(Risk::Admission, &reviewer.key, summary, cause));
    if reviewer.parts.iter().any(|key| run.written.contains(key)) && !before.contains(reviewer) {
        let verb = if before.iter().any(|old| old.key == reviewer.key) { "alters" } else { "adds" };
        let cause = format!("its answers are not known: it can {can} requests from now on");
        return unknown(format!("the change {verb} {name}"), cause).map(|it| it.called(Risk::ChangedAdmission));
    }
    if reviewer.webhook.as_ref().is_some_and(|webhook| premises(run.experiment).describes(webhook)) {
        return None;
    }
    for write in writes {
        let matched = sees(run, reviewer, write, run.observer().objects());
        let cause = match matched {
            Match::No => continue,
            _ if write.is_new => Some(format!("its answer is not known: it can {can} the request")),
            _ => why_not_again(run, reviewer, write, matched),
        };
        if let Some(cause) = cause {
            return unknown(format!("{name} decides about {}", write.words), cause);
        }
    }
    let is_relabelled = |key: &Key| run.written.contains(&Key::new(Kind::Namespace, "", key.namespace()));
    let mut relabelled = templates(run.observer().objects()).filter(|(key, _)| is_relabelled(key));
    relabelled.find_map(|(key, object)| {
        let write = new_pod(key, object, false)?;
        let [old, new] = [&run.before, run.observer().objects()].map(|it| sees(run, reviewer, &write, it));
        if new > old {
            let cause = format!("it has not seen them before, and can {can} them");
            unknown(format!("{name} now decides about {}", write.words), cause)
        } else if new < old && reviewer.is_mutating {
            unknown(format!("{name} no longer changes {}", write.words), "they may need its changes".to_owned())
        } else {
            None
        }
    })
}

/// Why a webhook or policy may refuse a request for something that is not new.
fn why_not_again(run: &ObservedRun, reviewer: &Reviewer, write: &Write, matched: Match) -> Option<String> {
    if reviewer.is_of_provider {
        return None;
    }
    let Access { operation, subresource, .. } = write.access;
    let creation = Access { operation: Operation::Create, ..write.access };
    let is_guard = match subresource {
        Subresource::Eviction | Subresource::Scale => reviewer.matcher.singles_out(subresource),
        Subresource::None
        | Subresource::Status
        | Subresource::Finalize
        | Subresource::Resize
        | Subresource::EphemeralContainers
        | Subresource::Approval
        | Subresource::Binding => operation == Operation::Delete && !reviewer.matcher.covers(creation),
    };
    if is_guard {
        return Some("its rules single out such requests, so it exists to refuse some of them".to_owned());
    }
    if write.access == Access::NEW_POD && !reviewer.is_mutating && is_newer_than_pods(run, reviewer, &write.about) {
        let workload = path_name(&write.about);
        return Some(format!("it is newer than all pods of {workload}, so it has never admitted one"));
    }
    let webhook = reviewer.webhook.as_ref().filter(|webhook| webhook.fails_closed)?;
    let (service, _) = webhook.service.as_ref()?;
    if premises(run.experiment).simulated_service(webhook).is_none() {
        let is_known = !run.experiment.lacks("Service") && !run.experiment.lacks("Pod");
        let service = path_name(service);
        return is_known.then(|| format!("the dump has no pod of its Service {service}; without one, it refuses all"));
    }
    let loses_pods = |key: &&Key| run.touched.get(*key).is_some_and(|touched| !touched.ended.is_empty());
    (matched == Match::Maybe && run.behind(service).iter().any(loses_pods))
        .then(|| "its own pods end meanwhile, and the dump lacks the labels of the namespace".to_owned())
}

/// Whether a dump shows that a webhook or policy was created after all pods of a workload.
fn is_newer_than_pods(run: &ObservedRun, reviewer: &Reviewer, workload: &Key) -> bool {
    let plan = &run.experiment.plan;
    // An object without a time of its own has that of the dump.
    let created = |key: &Key| run.old(key)?.meta().creation_timestamp;
    let Some(since) = created(&reviewer.key).filter(|at| plan.imported.is_some() && *at < plan.start) else {
        return false;
    };
    let pods = run.owners.iter().filter(|(_, owner)| *owner == workload);
    pods.filter_map(|(pod, _)| created(pod)).max().is_some_and(|newest| newest < since)
}

/// A mutating webhook or policy of pods that the changes remove.
fn lost_mutation(run: &ObservedRun, reviewer: &Reviewer, after: &[Reviewer]) -> Option<Finding> {
    let is_written = reviewer.parts.iter().any(|key| run.written.contains(key));
    if !reviewer.is_mutating || !is_written || after.contains(reviewer) {
        return None;
    }
    let mut pods = templates(run.observer().objects()).filter_map(|(key, object)| new_pod(key, object, false));
    let write = pods.find(|write| sees(run, reviewer, write, &run.before) != Match::No)?;
    let summary = format!("{} no longer changes {}", reviewer.title(), write.words);
    Some(Finding::unknown(Risk::ChangedAdmission, &reviewer.key, summary, "they may need its changes"))
}

/// Whether a webhook or policy is asked about a write, with the Namespaces in `objects`.
fn sees(run: &ObservedRun, reviewer: &Reviewer, write: &Write, objects: &Objects) -> Match {
    let (namespace, name) = (write.about.namespace(), write.about.name());
    let key = Key::new(Kind::Namespace, "", namespace);
    let object = find(objects, &key).or_else(|| run.object(&key));
    let known = object.filter(|_| premises(run.experiment).knows_labels_of(namespace));
    let namespace_labels = known.map(|object| &*object.meta().labels);
    let matched =
        reviewer.matches(&Request { access: write.access, namespace, name, labels: write.labels, namespace_labels });
    let is_exempt = |webhook: &Webhook| policies::is_exempt(&run.edit(), webhook, write.access, &write.about);
    if matched != Match::No && reviewer.webhook.as_ref().is_some_and(is_exempt) { Match::No } else { matched }
}

/// The writes of the changes, and those of controllers that matter to pods.
fn all_writes<'r>(run: &'r ObservedRun) -> Vec<Write<'r>> {
    let mut writes: Vec<Write> = run.written.iter().flat_map(|key| writes_to(run, key)).collect();
    for (key, touched) in &run.touched {
        let Some(labels) = run.object(key).and_then(Object::pod_labels) else { continue };
        for (happens, access, what) in [
            (touched.created > 0, Access::NEW_POD, "new pods"),
            (touched.created > 0, Access::BINDING, "bindings of pods"),
            (touched.is_evicted, Access::EVICTION, "evictions"),
            (!touched.ended.is_empty(), Access::POD_DELETION, "deletions of pods"),
        ] {
            let (about, words) = (key.clone(), format!("{what} in {}", key.namespace()));
            writes.extend(happens.then_some(Write { access, about, labels: [labels; 2], is_new: false, words }));
        }
    }
    let nodes: SortedSet<&Key> = run.before.keys().filter(|key| key.kind() == Kind::Node).collect();
    for key in nodes.into_iter().filter(|key| !run.written.contains(*key)) {
        let (Some(old), new) = (run.old(key), run.node(key.name())) else { continue };
        let (operation, what) = match old.as_node().zip(new) {
            None => (Operation::Delete, "deletion"),
            Some((old, new)) if old.spec.unschedulable != new.spec.unschedulable => (Operation::Update, "cordon"),
            Some(_) => continue,
        };
        let access = Access { operation, kind: Kind::Node, subresource: Subresource::None };
        let (labels, words) = ([&*old.meta().labels; 2], format!("the {what} of {key}"));
        writes.push(Write { access, about: key.clone(), labels, is_new: false, words });
    }
    writes
}

/// The write to an object that a change names, and those that a new template leads to.
fn writes_to<'r>(run: &'r ObservedRun, key: &Key) -> Vec<Write<'r>> {
    let (old, new) = (run.old(key), run.get(key));
    let (Some(first), Some(last)) = (old.or(new), new.or(old)) else { return Vec::new() };
    let actions: Vec<&Action> = run.actions().filter(|action| targets(action).contains(key)).collect();
    let is_routine = |action: &&Action| match action {
        Action::Delete { .. } => key.kind() == Kind::Pod,
        Action::Scale { .. } | Action::Restart { .. } => true,
        _ => false,
    };
    let is_new = !actions.iter().all(is_routine) && !fields::has_only_chart_labels(&run.edit(), key);
    let operation = match (old, new) {
        (None, _) => Operation::Create,
        (_, None) => Operation::Delete,
        _ => Operation::Update,
    };
    let write = |operation, kind, subresource, is_new| Write {
        access: Access { operation, kind, subresource },
        about: key.clone(),
        labels: [&last.meta().labels, &first.meta().labels],
        is_new,
        words: format!("the change of {key}"),
    };
    let is_scale = |action: &&Action| matches!(action, Action::Scale { .. });
    let mut writes = Vec::new();
    if new.is_some() && is_new && old.is_none_or(|old| !state::same_template(old, last)) {
        writes.extend(new_pod(key, last, true));
        let made = [(Kind::Deployment, Kind::ReplicaSet), (Kind::CronJob, Kind::Job)];
        for (_, kind) in made.into_iter().filter(|(maker, _)| *maker == key.kind()) {
            let labels = last.pod_labels().unwrap_or(&last.meta().labels);
            let labels = [labels, &*last.meta().labels];
            writes.push(Write { labels, ..write(Operation::Create, kind, Subresource::None, true) });
        }
    }
    if actions.iter().any(is_scale) {
        writes.push(write(Operation::Update, key.kind(), Subresource::Scale, false));
    }
    if !actions.iter().all(is_scale) {
        writes.push(write(operation, key.kind(), Subresource::None, is_new));
    }
    writes
}

/// The creation of this pod, or of a pod of this workload.
fn new_pod<'c>(key: &Key, object: &'c Object, is_new: bool) -> Option<Write<'c>> {
    let (labels, words) = ([object.pod_labels()?; 2], format!("new pods in {}", key.namespace()));
    Some(Write { access: Access::NEW_POD, about: key.clone(), labels, is_new, words })
}

fn find<'o>(objects: &'o Objects, key: &Key) -> Option<&'o Object> {
    objects.get(key).map(|stored| &*stored.object)
}

/// The workloads that may create further pods, without those that belong to another one.
fn templates(objects: &Objects) -> impl Iterator<Item = (&Key, &Object)> {
    let kinds = Kind::MODELLED.into_iter().filter(|kind| kind.template_path().is_some() && *kind != Kind::Job);
    let all = kinds.flat_map(|kind| state::of_kind(objects, kind));
    all.filter(|(_, object)| object.meta().controller().is_none_or(|owner| owner.kind != "Deployment"))
}

fn route(webhook: &Webhook, objects: &Objects) -> Result<Route, CallFailure> {
    webhook.route(&|key| find(objects, key), &mut state::of_kind(objects, Kind::EndpointSlice).map(|(_, slice)| slice))
}
