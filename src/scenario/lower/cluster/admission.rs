//! Lowers `webhooks`, and finds the premises of admission: which webhooks, ServiceAccounts and
//! RuntimeClasses are simulated, and which are assumed.

use clustersim_apiserver::webhooks::{Route, Webhook, WebhookBehaviour};
use clustersim_apiserver::{CallFailure, Premises, Refusal, runtime_class_of, service_account_of};
use clustersim_base::words::listed;
use clustersim_base::{Duration, Name, SortedSet, Time};
use clustersim_manifest::{Concern, Warning, short};
use clustersim_objects::{Key, Kind, Reference};
use clustersim_protocol::wire::api::Reason;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::plan::imported::Imported;

use crate::file;
use crate::lower::{Lowering, at};

/// The statuses with which a webhook can deny a request.
const DENIALS: [Reason; 4] = [Reason::BadRequest, Reason::Forbidden, Reason::Invalid, Reason::TooManyRequests];

impl Lowering<'_> {
    pub fn admission(&mut self, scenario: &file::Scenario, plan: &Plan) -> Premises {
        let mut premises = Premises { release: plan.release(), ..Premises::default() };
        for (service, port) in scenario.served.iter().flat_map(|served| &served.webhooks) {
            premises.local_services.0.insert(service.clone(), port.get());
        }
        let webhooks = plan.manifests().flat_map(Webhook::all_of);
        let webhooks = Vec::from_iter(webhooks.filter(|webhook| !premises.is_local(webhook)));
        let refused = self.refused_objects.iter().flat_map(|object| Webhook::all_of(object));
        let named = Vec::from_iter(plan.manifests().flat_map(Webhook::all_of).chain(refused));
        for (index, behaviour) in scenario.webhooks.iter().enumerate() {
            premises.behaviours.push(self.webhook_behaviour(behaviour, &format!("webhooks[{index}]"), &named));
        }
        premises.define(plan.manifests());
        if let Some(imported) = &plan.imported {
            self.learn_from_dump(imported, &webhooks, &mut premises);
        }
        self.assume_answers(&webhooks, &premises);
        self.predict_refusals(&premises);
        self.predict_denials(plan, &premises);
        premises
    }

    fn webhook_behaviour(&mut self, written: &file::WebhookBehaviour, path: &str, all: &[Webhook]) -> WebhookBehaviour {
        let names = all.iter().flat_map(|webhook| [webhook.name.to_string(), webhook.configuration.name().to_owned()]);
        let names: Vec<String> = names.collect::<SortedSet<_>>().into_iter().collect();
        if !names.contains(&written.name) && !self.may_be_rejected(&written.name) {
            self.unknown("webhook", &written.name, &at(path, "name"), &names);
        }
        let from = written.from.map_or(self.start, |from| self.instant(from, &at(path, "from")));
        let until = written.until.map_or(Time::NEVER, |until| self.instant(until, &at(path, "until")));
        if until <= from {
            self.error(&at(path, "until"), "the behaviour never applies".to_owned(), |error| {
                error.expecting("a time after \"from\"")
            });
        }
        let code = written.code.unwrap_or(400);
        let reason = DENIALS.into_iter().find(|reason| reason.code() == code);
        if reason.is_none() {
            let message = format!("{code} is not the status of a denial");
            self.error(&at(path, "code"), message, |error| error.expecting("400, 403, 422 or 429"));
        } else if written.code.is_some() && written.denies.is_none() {
            let message = "only a denial has a status".to_owned();
            self.error(&at(path, "code"), message, |error| error.expecting("\"denies\" with a message"));
        }
        WebhookBehaviour {
            name: Name::new(&written.name),
            during: from..until,
            labels: written.labels.iter().map(|(key, value)| (Name::new(key), Name::new(value))).collect(),
            // No call lasts longer than 30 s.
            answers_after: written.answers_after.map_or(Duration::ZERO, |span| span.0.min(Duration::from_secs(60))),
            denial: reason.zip(written.denies.clone()),
            has_bad_certificate: written.bad_certificate,
        }
    }

    fn learn_from_dump(&mut self, imported: &Imported, webhooks: &[Webhook], premises: &mut Premises) {
        let knowledge = &imported.knowledge;
        if knowledge.absent_kinds.iter().any(|kind| kind == Kind::Namespace.name()) {
            let namespaces = imported.objects.iter().filter(|object| object.kind() == Kind::Namespace);
            premises.unknown_namespaces = namespaces.map(|namespace| namespace.meta().name.clone()).collect();
        }
        premises.learn_from_dump(&imported.objects, &|key| knowledge.assumed.iter().any(|it| it.is(key)));
        premises.learn_policies(&imported.objects);
        if knowledge.unknown_kinds(false).any(|kind| kind == Kind::Service.name()) {
            let services = webhooks.iter().filter_map(|webhook| Some(&webhook.service.as_ref()?.0));
            premises.assumed_services.extend(services.filter(|key| !self.objects.contains_key(*key)).cloned());
        }
        let workloads = premises.amendments.keys().map(|(namespace, name)| format!("{namespace}/{name}"));
        let workloads: Vec<String> = workloads.collect();
        if !workloads.is_empty() {
            let message =
                format!("admission is assumed to change new pods of {} like those of the dump", some(&workloads));
            self.assume("imported", message);
        }
    }

    /// Names what is assumed about webhooks, and warns of those that can never be called.
    fn assume_answers(&mut self, webhooks: &[Webhook], premises: &Premises) {
        let mut groups = [
            ("{} assumed to admit requests unchanged (\"webhooks\" sets other answers)", Vec::new()),
            ("{} assumed to answer: outside of the cluster, or behind a Service without a selector", Vec::new()),
            ("{} assumed to answer: the dump lacks the Service or its pods", Vec::new()),
            ("{} assumed to meet those matchConditions that cannot be evaluated", Vec::new()),
        ];
        for webhook in webhooks {
            let service = premises.simulated_service(webhook);
            let find = |key: &Key| self.objects.get(key).filter(|_| service.is_some()).map(|object| &**object);
            let route = webhook.route(&find, &mut std::iter::empty());
            let is_assumed = webhook.service.is_some() && service.is_none();
            let holds = [
                !premises.describes(webhook),
                route == Ok(Route::Outside),
                is_assumed,
                webhook.conditions.may_be_unknown(),
            ];
            groups.iter_mut().zip(holds).filter(|(_, holds)| *holds).for_each(|((_, all), _)| all.push(webhook));
            if let Err(failure @ (CallFailure::NoService | CallFailure::NoPort(_))) = route
                && service.is_some_and(|key| !self.may_be_rejected(key.name()))
            {
                let refusal =
                    Refusal::WebhookFailed { webhook: webhook.name.clone(), url: webhook.url.clone(), failure };
                let warning = self.about(&webhook.configuration, Concern::Mistake, refusal.cause());
                self.warnings.push(warning);
            }
        }
        for (text, webhooks) in groups {
            let Some(first) = webhooks.first() else { continue };
            let names: SortedSet<String> = webhooks.iter().map(|webhook| short(&webhook.name).to_string()).collect();
            let subject = match &names.into_iter().collect::<Vec<_>>()[..] {
                [one] => format!("the webhook {one} is"),
                several => format!("the webhooks {} are", some(several)),
            };
            let assumption = self.about(&first.configuration, Concern::Other, text.replace("{}", &subject));
            self.assumptions.push(assumption);
        }
    }

    /// Warns of manifests whose pods will be refused, and names the references that are assumed.
    fn predict_refusals(&mut self, premises: &Premises) {
        let (mut warnings, mut undefined) = (Vec::new(), SortedSet::new());
        let mut first = None;
        for (key, object) in self.written_objects() {
            let Some(spec) = object.pod_spec() else { continue };
            if let Some(refusal) = premises.refusal(object, &|key| self.objects.get(key).map(|object| &**object)) {
                let message = format!("new pods of {} are refused: {}", Reference::to(key), refusal.cause());
                warnings.push(self.about(key, Concern::Mistake, message));
            }
            for named in service_account_of(key.namespace(), spec).into_iter().chain(runtime_class_of(spec)) {
                if !premises.knows_about(&named) && !self.may_be_rejected(named.name()) {
                    undefined.insert(named.to_string());
                    first.get_or_insert(key);
                }
            }
        }
        let assumption = first.map(|first| {
            let names = some(&undefined.into_iter().collect::<Vec<_>>());
            self.about(first, Concern::Other, format!("no manifest creates {names}: assumed to exist"))
        });
        self.assumptions.extend(assumption);
        self.warnings.extend(warnings);
    }

    /// A remark at the manifest of an object.
    pub(in crate::lower) fn about(&self, key: &Key, concern: Concern, message: String) -> Warning {
        let (file, place) = self.places.get(key).cloned().unwrap_or_else(|| self.place("imported"));
        Warning { concern, file, place, path: String::new(), message }
    }
}

/// The first few names, and the number of the others.
fn some(names: &[String]) -> String {
    match names.split_at_checked(3) {
        Some((first, others)) if others.len() > 1 => format!("{} and {} more", first.join(", "), others.len()),
        _ => listed(names),
    }
}
