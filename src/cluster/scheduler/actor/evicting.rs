//! Evicts the victims of a preemption (upstream `framework/preemption/preemption.go`,
//! prepareCandidateAsync). Each victim first gets the condition `DisruptionTarget` and is then
//! deleted. Pods with lower priority lose their nomination to the same node.
//!
//! All victims except the last are evicted concurrently. The last one follows after the requests
//! for the others have been answered. Until then, no event moves the preempting pod in the queue.
//! So the deletion of the last victim triggers its next attempt.
//!
//! If a request fails, the preempting pod is tried again at once, because the deletion that it
//! waits for may never happen.

use clustersim_base::{Cause, Name, Time};
use clustersim_objects::{Condition, Key};
use clustersim_protocol::client::Reply;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Reason, Verb};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{ApiError, ObjectEvent, Outbox};

use super::{CLIENT, Scheduler, Token};
use crate::pods::PodInfo;
use crate::preemption::{Nomination, PREEMPTION_REASON};

/// A preemption whose last victim has not been evicted yet.
#[derive(Clone, Debug)]
pub struct Evicting {
    /// Number of victims whose requests are in progress.
    running: usize,
    /// The victim that is evicted after all others.
    last: Option<Key>,
    /// Name of the preempting pod's scheduler profile.
    profile: Name,
    /// The fact that recorded the nomination. It distinguishes this preemption from an earlier one
    /// of the same pod, whose answers may arrive late.
    cause: Cause,
}

/// The purpose of a request about a victim.
#[derive(Clone, Debug)]
pub struct VictimRequest {
    preemptor: Key,
    victim: Key,
    step: Step,
    is_last: bool,
    /// The fact that recorded the nomination.
    cause: Cause,
    /// The event that reports the deletion.
    event: Option<Box<ObjectEvent>>,
}

/// The steps of an eviction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Set the condition `DisruptionTarget`.
    SetCondition,
    Delete,
}

impl VictimRequest {
    fn new(preemptor: Key, victim: Key, is_last: bool, cause: Cause) -> VictimRequest {
        VictimRequest { preemptor, victim, step: Step::SetCondition, is_last, cause, event: None }
    }
}

impl Scheduler {
    /// Reserves room on the nominated node and starts to evict its victims. Returns the cause for
    /// the preempting pod's next actions.
    pub(super) fn preempt(
        &mut self,
        now: Time,
        preemptor: &PodInfo,
        nomination: Nomination,
        out: &mut Outbox,
    ) -> Cause {
        let Nomination { node, victims, cleared } = nomination;
        let mut victims: Vec<Key> = victims.into_iter().map(|victim| victim.key).collect();
        let what = What::Nominated { node: node.clone(), victims: victims.clone() };
        let cause = out.record(Fact::new(Subject::Object(preemptor.key.clone()), what));
        out.because(cause);
        self.snapshot.nominate(preemptor.clone(), &node);
        for loser in cleared {
            let patch = Patch::Merge(serde_json::json!({"status": {"nominatedNodeName": null}}));
            self.session.send(
                now,
                CLIENT,
                Verb::Patch { key: loser.key, patch, part: Part::Status },
                Token::Condition,
                out,
            );
        }
        // The victim with the highest priority is evicted first.
        let last = victims.pop();
        let profile =
            self.profiles.profile_for(preemptor.spec()).map_or_else(Name::default, |profile| profile.name().clone());
        self.evicting
            .insert(preemptor.key.clone(), Evicting { running: victims.len(), last, profile: profile.clone(), cause });
        self.queue.hold(&preemptor.key);
        for victim in victims {
            let eviction = VictimRequest::new(preemptor.key.clone(), victim, false, cause);
            self.set_disruption_target(now, eviction, &profile, out);
        }
        self.evict_last_if_ready(now, &preemptor.key, out);
        cause
    }

    fn set_disruption_target(&mut self, now: Time, eviction: VictimRequest, profile: &Name, out: &mut Outbox) {
        let condition = Condition {
            // The message begins with the name of the scheduler profile.
            message: format!("{profile}: preempting to accommodate a higher priority pod").into(),
            ..Condition::new("DisruptionTarget", true, PREEMPTION_REASON, now)
        };
        let patch = Patch::Condition { condition, nominated_node: None };
        let verb = Verb::Patch { key: eviction.victim.clone(), patch, part: Part::Status };
        self.session.send(now, CLIENT, verb, Token::Victim(eviction), out);
    }

    /// Handles the answer to a request about a victim. A missing victim counts as deleted. After
    /// any other error, the preempting pod is tried again.
    pub(super) fn victim_answered(
        &mut self,
        now: Time,
        eviction: VictimRequest,
        result: &Result<Reply, ApiError>,
        out: &mut Outbox,
    ) {
        let VictimRequest { preemptor, victim, step, is_last, cause, event } = eviction;
        out.because(cause);
        if let (Some(event), Ok(_)) = (event, result) {
            out.event(self.component(&preemptor), *event);
        }
        let evicting = self.evicting.get_mut(&preemptor);
        let is_of_another = evicting.as_ref().is_some_and(|evicting| evicting.cause != cause);
        match (step, result) {
            (Step::SetCondition, Ok(_)) => {
                let event = self.preempted(&victim, &preemptor).map(Box::new);
                let victim_key = victim.clone();
                let token = Token::Victim(VictimRequest {
                    preemptor,
                    victim: victim_key,
                    step: Step::Delete,
                    is_last,
                    cause,
                    event,
                });
                self.session.send(
                    now,
                    CLIENT,
                    Verb::Delete { key: victim, options: DeleteOptions::default() },
                    token,
                    out,
                );
            }
            // The answer belongs to an earlier preemption of the same pod.
            _ if is_of_another => {}
            // The entry is removed when the eviction of the last victim starts. The preempting pod
            // still waits for that victim's deletion.
            (_, Err(error)) if error.reason != Reason::NotFound && (evicting.is_some() || is_last) => {
                self.evicting.remove(&preemptor);
                self.queue.release(&preemptor);
                self.queue.activate(now, &preemptor, cause);
                if let Some(external) = &mut self.external {
                    external.dialogue.preemption_failed(&victim);
                }
            }
            _ => {
                if let Some(evicting) = evicting {
                    evicting.running = evicting.running.saturating_sub(1);
                    self.evict_last_if_ready(now, &preemptor, out);
                }
            }
        }
    }

    fn evict_last_if_ready(&mut self, now: Time, preemptor: &Key, out: &mut Outbox) {
        if self.evicting.get(preemptor).is_some_and(|evicting| evicting.running == 0)
            && let Some(Evicting { last, profile, cause, .. }) = self.evicting.remove(preemptor)
        {
            self.queue.release(preemptor);
            if let Some(last) = last {
                out.because(cause);
                let eviction = VictimRequest::new(preemptor.clone(), last, true, cause);
                self.set_disruption_target(now, eviction, &profile, out);
            }
        }
    }
}
