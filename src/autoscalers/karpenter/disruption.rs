//! Runs the passes of the disruption controller, and carries out their commands (upstream
//! `disruption/{controller,queue}.go`).
//!
//! A consolidation is checked again after 15 s, and given up if its replacement is not initialised
//! within 10 min.

use clustersim_base::{Cause, Duration, Name, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::scaling::{Need, Removal, Stay};

use super::fleet::{Phase, limits_left};
use super::hosts::HostNodes;
use super::packing::PodPlace;
use super::pods::{DISRUPTED, Tenants, disrupted};
use super::survey::{Command, DisruptionSurvey, Method, MoveTarget, SurveyFindings};
use super::{Karpenter, Timer, budget, events};
use crate::{Context, NodeEdit};

/// The pause after a pass without a command.
pub const PERIOD: Duration = Duration::from_secs(10);

/// The time until a consolidation is checked again.
const VALIDATION: Duration = Duration::from_secs(15);

/// The pause after a command. Upstream does not pause, but its requests take time.
const AT_ONCE: Duration = Duration::from_millis(1);

/// A command is given up if its replacements are not initialised after this time.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(600);

/// The state of the loop.
#[derive(Clone)]
pub struct DisruptionLoop {
    /// The next pass that may find something.
    pub due: Time,
    /// The loop runs a pass at this time, and once per period after it.
    pub phase: Time,
    /// The consolidation that waits for its validation, with its cause and draw.
    pub proposed: Option<(Command, Cause, usize)>,
    /// The last change that may have made room.
    pub cause: Cause,
    pub replacing: Vec<Replacing>,
}

/// A command whose replacements are starting.
#[derive(Clone)]
pub struct Replacing {
    old: Vec<Name>,
    new: Vec<Name>,
    why: Removal,
    cause: Cause,
    gives_up: Time,
}

impl DisruptionLoop {
    /// Asks for the first pass from this time on.
    pub fn wake(&mut self, at: Time) {
        self.due = self.due.min(at.next_tick(self.phase, PERIOD));
    }

    fn continue_at(&mut self, at: Time) {
        (self.due, self.phase) = (at, at);
    }
}

impl Karpenter {
    pub(super) fn disrupt(&mut self, cx: &mut Context<'_>) {
        if self.kept.is_some() {
            self.disruption.due = Time::NEVER;
            return;
        }
        let proposed = self.disruption.proposed.take();
        let draw = proposed.as_ref().map_or_else(|| self.draw(), |(.., draw)| *draw);
        let (command, found) = self.survey(proposed.as_ref().map(|(command, ..)| command), draw, cx);
        (self.disruption.due, self.disruption.phase) = (Time::NEVER, cx.now + PERIOD);
        // After a failed validation, the pass has left out the earlier methods.
        self.disruption.wake(if proposed.is_some() { cx.now } else { found.holds_until });
        let Some(command) = command else { return self.report(found, &[], cx) };
        let first = &self.fleet[&command.nodes[0]];
        match (proposed.filter(|(earlier, ..)| earlier.method == command.method), first.drifted) {
            (Some((_, cause, _)), _) => self.execute(command, cause, cx),
            (None, Some((_, cause))) if command.method == Method::Drift => self.execute(command, cause, cx),
            (None, _) => {
                let is_own = command.method == Method::Empty && first.cause != Cause::NONE;
                let cause = if is_own { first.cause } else { self.disruption.cause };
                self.report(found, &command.nodes, cx);
                self.disruption.proposed = Some((command, cause, draw));
                self.disruption.continue_at(cx.now + VALIDATION);
            }
        }
    }

    /// Validates a proposed command, or else tries the methods after it.
    fn survey(
        &mut self,
        proposed: Option<&Command>,
        draw: usize,
        cx: &mut Context<'_>,
    ) -> (Option<Command>, SurveyFindings) {
        for (name, member) in self.fleet.iter_mut().filter(|(_, it)| it.tenants.is_none() && !it.is_going()) {
            member.tenants = Some(Tenants::on_node(name, &self.market, cx));
        }
        let mark = cx.fit.mark();
        let (mut hosts, mut expected) = (HostNodes::new(&self.fleet, &self.market, cx), SortedSet::new());
        let (waiting, packing) = self.pack_waiting(&mut hosts, draw, cx);
        for ((pod, _), place) in waiting.iter().zip(packing.places) {
            if let PodPlace::Host(host) = place {
                hosts.reserve(host, pod, cx.fit);
                expected.insert(host);
            }
        }
        let mut survey = DisruptionSurvey {
            now: cx.now,
            market: &self.market,
            fleet: &self.fleet,
            cache: cx.cache,
            fit: cx.fit,
            hosts,
            left: limits_left(&self.fleet, &self.market, cx.planted),
            draw,
            spot_to_spot: self.config.spot_to_spot,
            planted: cx.planted,
            found: SurveyFindings { stays: Vec::new(), verdicts: Vec::new(), holds_until: Time::NEVER },
        };
        let all = survey.candidates(&expected, &self.exhausted);
        let mut methods = Method::ALL.into_iter().filter(|method| proposed.is_none_or(|it| it.method < *method));
        let command = proposed.and_then(|earlier| survey.validate(&all, earlier));
        let command = command.or_else(|| methods.find_map(|method| survey.find(&all, method)));
        let found = survey.found;
        cx.fit.undo(mark);
        (command, found)
    }

    fn report(&mut self, found: SurveyFindings, proposed: &[Name], cx: &mut Context<'_>) {
        for (name, verdict) in found.verdicts {
            self.fleet.entry(name).and_modify(|member| member.verdict = Some(verdict));
        }
        let proposed: SortedSet<&Name> = proposed.iter().collect();
        for ((name, member), stay) in self.fleet.iter_mut().zip(found.stays).filter(|((_, it), _)| !it.is_going()) {
            let stay = match proposed.contains(name) {
                true => Stay::Waits { setting: "the validation of its consolidation".into(), lasts: VALIDATION },
                false => stay.or_else(|| member.verdict.clone()).unwrap_or(Stay::Queued),
            };
            cx.out.because(member.drifted.map_or(member.cause, |(_, cause)| cause));
            member.report(name, stay, cx);
        }
    }

    fn execute(&mut self, command: Command, cause: Cause, cx: &mut Context<'_>) {
        let (why, mut new) = (command.method.removal(), Vec::new());
        self.disruption.continue_at(cx.now + AT_ONCE);
        cx.out.because(cause);
        for claim in &command.claims {
            cx.out.because(cause);
            let Ok(node) = self.launch(claim, Need::Replaces { nodes: command.nodes.clone(), why }, cx) else {
                return self.disruption.continue_at(cx.now + PERIOD);
            };
            new.push(node);
        }
        for (pod, target) in &command.moves {
            match target {
                MoveTarget::Node(node) => self.nominate(pod, node, cx.now),
                MoveTarget::Claim(at) => self.nominate(pod, &new[*at], cx.now),
            }
        }
        let (cause, gives_up) = (cx.out.cause(), cx.now + REPLACEMENT_TIMEOUT);
        if let Some(node) = new.first() {
            for name in &command.nodes {
                let member = self.fleet.get_mut(name).expect("a candidate is a member");
                member.phase = Phase::AwaitsReplacement;
                member.report(name, Stay::AwaitsReplacement { node: node.clone() }, cx);
                cx.edit(name, NodeEdit::Taint(disrupted()));
            }
            self.timers.insert((gives_up, Timer::Replacements, node.clone()), cause);
        }
        self.disruption.replacing.push(Replacing { old: command.nodes, new, why, cause, gives_up });
        self.follow_replacements(cx);
    }

    /// Drains the nodes whose replacements are initialised, and keeps those whose replacements have
    /// failed.
    pub(super) fn follow_replacements(&mut self, cx: &mut Context<'_>) {
        for command in std::mem::take(&mut self.disruption.replacing) {
            let new = || command.new.iter().map(|name| self.fleet.get(name).filter(|it| !it.is_going()));
            let is_ready = new().all(|member| member.is_some_and(|it| it.initialized.is_some()));
            if !is_ready && cx.now < command.gives_up && new().all(|member| member.is_some()) {
                self.disruption.replacing.push(command);
                continue;
            }
            if let Some(node) = command.new.first() {
                self.timers.remove(&(command.gives_up, Timer::Replacements, node.clone()));
            }
            for name in &command.old {
                let Some(member) = self.fleet.get_mut(name).filter(|it| it.phase != Phase::Drains) else {
                    continue;
                };
                cx.out.because(command.cause);
                if is_ready {
                    let message = format!("Disrupting Node: {}", budget::reason(command.why));
                    events::normal(&Key::node(name), "DisruptionTerminating", message, cx);
                    self.terminate(name, command.why, cx);
                } else {
                    member.phase = Phase::Stays;
                    member.report(name, Stay::Queued, cx);
                    cx.edit(name, NodeEdit::Untaint(DISRUPTED.into()));
                    self.reconsider(cx);
                }
            }
        }
    }
}
