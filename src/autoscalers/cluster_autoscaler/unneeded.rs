//! Finds the nodes whose pods all fit elsewhere (upstream `core/scaledown/planner`).

use clustersim_base::{Cause, Duration, Name, Order, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::scaling::{Blocker, Stay};
use clustersim_scheduler::PodInfo;

use super::blockers::{awaited, blocker, must_move};
use super::eligibility::{counts_until, ineligible};
use super::members::{GroupCensus, GroupMachine};
use super::{ClusterAutoscaler, Config};
use crate::Context;

/// How often the utilization figures of nodes that remain too busy are recorded (our choice).
const FIGURES_PERIOD: Duration = Duration::from_secs(300);

/// The last result of [`ineligible`].
#[derive(Clone)]
pub enum CachedEligibility {
    Known {
        stay: Option<Stay>,
        until: Time,
    },
    /// The trial of this pass has put further pods on the node.
    WithGuests,
}

impl CachedEligibility {
    pub const UNKNOWN: CachedEligibility = CachedEligibility::Known { stay: None, until: Time::ZERO };
}

/// The result of the last attempt to move a node's pods.
#[derive(Clone)]
pub enum Removability {
    Open,
    /// `again` is the first periodic check that can have another result.
    Unremovable {
        checked: Time,
        again: Time,
        why: Stay,
    },
    Unneeded {
        since: Time,
    },
}

impl Removability {
    pub fn is_unneeded(&self) -> bool {
        matches!(self, Removability::Unneeded { .. })
    }
}

/// The effort of removing a node. The easiest nodes are removed first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effort {
    Empty,
    Drain,
    /// The node has more pods of a budget than it allows at once.
    SlowDrain,
}

/// A node that can be removed together with all other unneeded ones.
pub struct Unneeded {
    pub name: Name,
    pub group: usize,
    pub since: Time,
    pub effort: Effort,
}

impl GroupMachine {
    /// Why the node is not idle, and when that reason may expire.
    fn busy(&mut self, name: &str, config: &Config, cx: &Context<'_>) -> (Option<Stay>, Time) {
        if let CachedEligibility::Known { stay, until } = &self.usage
            && cx.now < *until
        {
            return (stay.clone(), *until);
        }
        let Some(node) = cx.fit.node(name) else { return (Some(Stay::NotInitialized), Time::NEVER) };
        let stay = ineligible(node, cx.now, &config.groups[self.group].options, config).map(Stay::from);
        let ends = node.pods.iter().map(|pod| counts_until(pod.pod()));
        let until = ends.filter(|end| cx.now < *end).fold(Time::NEVER, Time::min);
        if let CachedEligibility::Known { .. } = std::mem::replace(&mut self.usage, CachedEligibility::UNKNOWN) {
            self.usage = CachedEligibility::Known { stay: stay.clone(), until };
        } else if let Some(Stay::Utilized { .. }) = stay {
            // The figures of a trial are not recorded.
            let last = self.stay.clone().filter(|last| matches!(last, Stay::Utilized { .. }));
            return (last.or(Some(Stay::Nominated)), until);
        }
        (stay, until)
    }
}

/// The first periodic check of an unremovable node from `at` on.
fn next_check(at: Time, checked: Time, config: &Config) -> Time {
    at.next_tick(checked + config.unremovable_node_recheck_timeout, config.unremovable_node_recheck_timeout)
}

/// Why a node stays until its next check. The pod or budget that blocked it may be gone.
fn until_next_check(why: &Stay, config: &Config, cx: &Context<'_>) -> Stay {
    let is_gone = |key| cx.cache.get(key).is_none();
    if matches!(why, Stay::Pod { pod, .. } | Stay::NoRoom { pod, .. } if is_gone(pod))
        || matches!(why, Stay::Pod { blocker: Blocker::Budget(budget), .. } if is_gone(budget))
    {
        let lasts = config.unremovable_node_recheck_timeout;
        return Stay::Waits { setting: "unremovable-node-recheck-timeout".into(), lasts };
    }
    why.clone()
}

impl ClusterAutoscaler {
    /// Returns the unneeded nodes, and records why the others stay.
    pub(super) fn find_unneeded(&mut self, census: &[GroupCensus], cx: &mut Context<'_>) -> Vec<Unneeded> {
        let before = self.members.values().filter(|member| member.verdict.is_unneeded()).count();
        // The list grows by at most twice the number of nodes that can go at once.
        let most = before + 2 * self.config.max_scale_down_parallelism;
        let (mut unneeded, mut disrupted) = (Vec::new(), SortedMap::new());
        self.moves.begin_pass();
        for name in self.candidates(census, cx) {
            let result = (unneeded.len() < most).then(|| self.try_removal(&name, &mut disrupted, cx));
            let member = self.members.get_mut(&name).expect("a candidate is a member");
            match result {
                Some(Ok(effort)) => {
                    let since = if let Removability::Unneeded { since } = member.verdict { since } else { cx.now };
                    member.verdict = Removability::Unneeded { since };
                    unneeded.push(Unneeded { name, group: member.group, since, effort });
                }
                Some(Err((why, until))) => {
                    let again = next_check(until, cx.now, &self.config);
                    self.schedule.look_at(again);
                    if let Stay::Pod { blocker: Blocker::Budget(budget), .. } = &why {
                        self.allowed_by.entry(budget.clone()).or_insert(Cause::NONE);
                    }
                    member.verdict = Removability::Unremovable { checked: cx.now, again, why: why.clone() };
                    member.stays(&name, why, cx);
                }
                None => {
                    self.schedule.look_at(cx.now);
                    member.stays(&name, Stay::Queued, cx);
                }
            }
        }
        unneeded
    }

    /// The idle nodes that are due for a check: empty ones first, then those that were unneeded.
    fn candidates(&mut self, census: &[GroupCensus], cx: &mut Context<'_>) -> Vec<Name> {
        let (config, has_changes) = (&self.config, std::mem::take(&mut self.has_changes));
        let records_figures = self.figures_due <= cx.now;
        if records_figures {
            self.figures_due = cx.now + FIGURES_PERIOD;
        }
        let mut candidates = Vec::new();
        for (name, member) in self.members.iter_mut().filter(|(_, member)| !member.is_going()) {
            if member.is_awaited() {
                // No pod is moved to a node that may never come.
                cx.fit.remove_node(name);
                member.stays(name, Stay::NotInitialized, cx);
                continue;
            }
            let (mut stay, until) = member.busy(name, config, cx);
            self.schedule.look_at(until);
            let (min, GroupCensus { size, going, .. }) = (config.groups[member.group].min, census[member.group]);
            stay = stay.or((size - going <= min).then_some(Stay::AtMinimum { size: min as u32 }));
            if let Removability::Unremovable { checked, again, why } = &mut member.verdict {
                if has_changes {
                    *again = next_check(cx.now, *checked, config).min(*again);
                }
                if cx.now < *again {
                    self.schedule.look_at(*again);
                    stay = stay.or_else(|| Some(until_next_check(why, config, cx)));
                } else {
                    // If the pod is still there, a change elsewhere frees the node.
                    let cause = match &*why {
                        Stay::Pod { blocker: Blocker::Budget(budget), .. } => self.allowed_by.get(budget).copied(),
                        Stay::NoRoom { pod, .. } => cx.cache.get(pod).map(|_| self.room_made_by),
                        _ => None,
                    };
                    member.cause = cause.filter(|cause| *cause != Cause::NONE).unwrap_or(member.cause);
                    member.verdict = Removability::Open;
                }
            }
            let Some(stay) = stay else {
                let has_pods = cx.fit.node(name).is_some_and(|node| node.pods.iter().any(|pod| must_move(pod.pod())));
                candidates.push(((has_pods, !member.verdict.is_unneeded()), name.clone()));
                continue;
            };
            if member.verdict.is_unneeded() {
                member.verdict = Removability::Open;
            }
            match (&member.stay, &stay) {
                (Some(old @ Stay::Utilized { .. }), Stay::Utilized { .. }) if !records_figures && *old != stay => {
                    self.schedule.look_at(self.figures_due);
                }
                _ => member.stays(name, stay, cx),
            }
        }
        candidates.order_by_key(|(rank, _)| *rank);
        candidates.into_iter().map(|(_, name)| name).collect()
    }

    /// Removes a node from the trial and moves its pods, which `disrupted` counts by budget. On an
    /// error, the trial and `disrupted` are unchanged. The error says when its reason expires.
    fn try_removal(
        &mut self,
        name: &str,
        disrupted: &mut SortedMap<Key, u64>,
        cx: &mut Context<'_>,
    ) -> Result<Effort, (Stay, Time)> {
        let mut pods: Vec<PodInfo> = cx.fit.node(name).map(|node| node.pods.clone()).unwrap_or_default();
        // Trials change the order of a node's pods. Its own pods give the better reason.
        pods.order_by(|a, b| {
            let is_guest = |it: &PodInfo| it.pod().node.as_deref() != Some(name);
            (is_guest(a), &a.key).cmp(&(is_guest(b), &b.key))
        });
        let (mut moved, mut charged) = (Vec::new(), Vec::new());
        for info in &pods {
            let Some(pod) = cx.cache.pod(&info.key).filter(|pod| must_move(pod)) else { continue };
            if awaited(pod, &self.config).is_some() {
                continue;
            }
            let left = |key: &Key, allowed: u64| allowed.saturating_sub(disrupted.get(key).copied().unwrap_or(0));
            let budgets = cx.budgets.selecting(pod, cx.cache).into_iter();
            let budgets: Vec<_> = budgets.map(|(key, it)| (key, left(key, it.status.disruptions_allowed))).collect();
            if let Some((blocker, until)) = blocker(pod, &budgets, cx.now, &self.config) {
                return Err((Stay::Pod { pod: info.key.clone(), blocker }, until));
            }
            charged.extend(budgets);
            moved.push(info);
        }
        let mark = cx.fit.mark();
        cx.fit.remove_node(name);
        if let Some(pod) = moved.iter().find(|pod| self.moves.place(pod, cx.fit).is_none()) {
            let reasons = cx.fit.reasons(pod, &mut cx.fit.nodes());
            cx.fit.undo(mark);
            return Err((Stay::NoRoom { pod: pod.key.clone(), reasons }, Time::NEVER));
        }
        charged.iter().for_each(|(budget, _)| *disrupted.entry((*budget).clone()).or_default() += 1);
        let is_exceeded =
            |(budget, left): &(&Key, u64)| charged.iter().filter(|it| it.0 == *budget).count() as u64 > *left;
        Ok(match moved[..] {
            [] => Effort::Empty,
            _ if charged.iter().any(is_exceeded) => Effort::SlowDrain,
            _ => Effort::Drain,
        })
    }
}
