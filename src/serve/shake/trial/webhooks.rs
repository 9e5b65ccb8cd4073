//! Waits for the controller's webhooks: until their ports are open after a start, and until a step
//! that they have held up is through.

use std::time::Duration;

use clustersim_apiserver::webhooks::outside::{Destination, NotCalled};
use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Definition, Object};
use clustersim_simulator::host::sim::Run;

use super::Trial;
use crate::clock::{WallTime, wall_now};
use crate::shake::difference::Difference;
use crate::shake::network;
use crate::shake::script::Stage;

/// The least and the most time that a webhook gets after the controller's first request. Some
/// operators first wait for their certificate.
const OPENING: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(30)];
/// The wall time between two attempts of a refused step.
const RETRY: Duration = Duration::from_millis(250);

#[derive(Default)]
pub(super) struct Waits {
    /// The ports that the starting controller has yet to open, and the end of the wait.
    opening: Option<(SortedSet<u16>, WallTime)>,
    next_retry: Option<WallTime>,
    /// The number of failed calls before the current stage.
    pub failures_before: usize,
}

fn webhooks(run: &Run) -> Vec<Result<Destination, NotCalled>> {
    let objects = run.engine.actors.observer().objects().values().map(|stored| &*stored.object);
    // A kind with one version is never converted.
    let is_needed = |object: &&Object| Definition::of(object).is_none_or(|definition| definition.versions().len() > 1);
    objects.filter(is_needed).flat_map(|object| run.engine.actors.registered.destinations(object)).collect()
}

fn ports(run: &Run) -> SortedSet<u16> {
    webhooks(run).iter().flatten().flat_map(|webhook| webhook.url.addresses()).map(|address| address.port()).collect()
}

/// A sentence for each webhook and aggregated API that a real API server would call.
fn left_out(run: &Run) -> Vec<String> {
    let mut all = Vec::from_iter(webhooks(run).into_iter().filter_map(Result::err).map(|it| it.to_string()));
    for object in run.plan.manifests().filter(|it| it.kind().name() == "APIService" && it.field("spec").has("service"))
    {
        all.push(format!("the simulator does not call the aggregated API {}", object.meta().name));
    }
    all
}

impl Trial {
    fn opening_time(&self) -> Duration {
        self.order.patience.clamp(OPENING[0], OPENING[1])
    }

    /// Kubernetes sends no call to a pod before it is ready.
    pub(super) fn await_ports(&mut self) {
        let wanted = self.order.webhook_ports.clone().unwrap_or_else(|| self.link.inspect(ports));
        self.webhooks.opening = (!wanted.is_empty()).then(|| (wanted, wall_now() + self.opening_time()));
    }

    pub(super) fn awaits_ports(&self) -> bool {
        self.webhooks.opening.is_some()
    }

    pub(super) fn look_at_ports(&mut self) {
        let is_over = |(wanted, until): &mut (SortedSet<u16>, WallTime)| {
            *until <= wall_now() || network::open_ports().is_none_or(|open| wanted.is_subset(&open))
        };
        if self.webhooks.opening.take_if(is_over).is_some() {
            self.note_start();
        }
    }

    pub(super) fn failed_calls(&self) -> usize {
        self.link.0.session.borrow().clients.calls.tallies.values().map(|tally| tally.failed).sum()
    }

    /// The step that is still repeating its write.
    pub(super) fn refused_step(&self, stage: &Stage) -> Option<Difference> {
        self.link.inspect(|run| {
            let (number, error) =
                stage.steps.iter().find_map(|it| Some((*it, run.engine.actors.refusal_of_step(*it)?)))?;
            Some(Difference::Refused {
                step: run.plan.steps[number as usize].description.to_string(),
                why: error.to_string(),
            })
        })
    }

    /// Whether the clock should advance, so that a refused step tries again.
    pub(super) fn is_retry_due(&mut self, stage: &Stage) -> bool {
        let is_due = self.controller.is_working() && self.webhooks.next_retry.is_none_or(|at| at <= wall_now());
        if !is_due || self.refused_step(stage).is_none() {
            return false;
        }
        self.webhooks.next_retry = Some(wall_now() + RETRY);
        true
    }

    /// An undisturbed run has no fault from which a webhook could recover.
    pub(super) fn is_refused_for_too_long(&self, stage: &Stage) -> bool {
        self.order.reference.is_none()
            && wall_now() - self.impulse > self.opening_time()
            && self.refused_step(stage).is_some()
    }

    pub(super) fn note_webhooks(&mut self) {
        self.outcome.webhook_ports.extend(self.link.inspect(ports));
        self.outcome.webhook_calls = self.link.0.session.borrow().clients.calls.tallies.clone();
        for sentence in self.link.inspect(left_out) {
            if !self.outcome.left_out.contains(&sentence) {
                self.outcome.left_out.push(sentence);
            }
        }
    }
}
