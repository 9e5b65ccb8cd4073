//! The changes of nodes: which nodes they concern, and what the operator does.
//!
//! Added and replaced nodes are steps of the scenario. They avoid a zone that an earlier `--lose`
//! has taken down.

use clustersim_autoscalers::karpenter::{Consolidation, NodePool};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_clients::operator::TaintChange;
use clustersim_manifest::{InputError, short, suggestion};
use clustersim_objects::{Key, Kind, Taint, TaintEffect, validation};
use clustersim_protocol::wire::NodeId;
use clustersim_scenario::node_selection;
use clustersim_simulator::engine::plan::imported::KARPENTER;
use clustersim_simulator::engine::plan::{Action, NodePlan, Plan};
use serde_json::json;

use super::experiment::Question;
use super::wrong;

const FORM: &str = "SELECTOR=KEY[=VALUE]:EFFECT, as in pool=general=dedicated=db:NoSchedule; \
                    SELECTOR=KEY[:EFFECT]- removes a taint";
const EFFECTS: [(&str, TaintEffect); 3] = [
    ("NoSchedule", TaintEffect::NoSchedule),
    ("PreferNoSchedule", TaintEffect::PreferNoSchedule),
    ("NoExecute", TaintEffect::NoExecute),
];

/// The value of `--taint`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tainting {
    /// `SELECTOR=KEY[=VALUE]`. Only the names of the nodes show where the selector ends.
    target: String,
    /// `None`: the taints with any effect are removed.
    effect: Option<TaintEffect>,
    removes: bool,
}

impl Tainting {
    pub(crate) fn parse(text: &str) -> Result<Tainting, String> {
        let (text, removes) = text.strip_suffix('-').map_or((text, false), |text| (text, true));
        let (target, effect) = match text.rsplit_once(':') {
            Some((target, word)) => {
                let names = EFFECTS.map(|(name, _)| name);
                let effect = EFFECTS.iter().find(|(name, _)| *name == word).map(|(_, effect)| *effect);
                let wrong = || format!("expected one of the effects {}{}", names.join(", "), suggestion(word, names));
                (target, Some(effect.ok_or_else(wrong)?))
            }
            None => (text, None),
        };
        let is_complete = target.contains('=') && (removes || effect.is_some());
        is_complete.then(|| Tainting { target: target.to_owned(), effect, removes }).ok_or(format!("expected {FORM}"))
    }

    /// The selector, the key and the value. In `a=b=c`, the selector is `a` if that is the name of
    /// a node or a pool, and else `a=b`.
    fn parts(&self, nodes: &[&NodePlan]) -> (&str, &str, &str) {
        let (before, last) = self.target.rsplit_once('=').expect("the form was checked");
        let is_whole = |selector: &str| {
            let term = selector.rsplit(',').next().unwrap_or_default();
            let has_operator = term.trim_end_matches('=').contains(['=', ')']) || term.starts_with('!');
            has_operator || !node_selection::named(nodes, selector).is_empty()
        };
        match before.rsplit_once('=') {
            Some((selector, key)) if is_whole(selector) => (selector, key, last),
            _ => (before, last, ""),
        }
    }

    /// The description of the change, and its actions after the steps that `plan` has so far.
    pub(crate) fn actions(&self, plan: &Plan) -> Result<(String, Vec<Action>), InputError> {
        let (selector, key, value) = self.parts(&plan.nodes.iter().collect::<Vec<_>>());
        let nodes = select(plan, selector)?;
        for (what, text, fault) in [
            ("key", key, validation::qualified_name(key).is_some()),
            ("value", value, validation::label_value(value).is_some()),
        ] {
            if fault {
                return Err(wrong(format!("\"{}\" is not a valid {what} of a taint", short(text))).expecting(FORM));
            }
        }
        let action = |node: &NodePlan, effect: TaintEffect| {
            let taint = Taint { key: key.into(), value: value.into(), effect, time_added: None };
            Action::Taint(TaintChange { node: node.shape.name.clone(), taint, remove: self.removes })
        };
        let effect = self.effect.map_or_else(String::new, |effect| format!(":{effect:?}"));
        let taint = format!("{key}{}{value}{effect}", if value.is_empty() { "" } else { "=" });
        if let Some(effect) = self.effect.filter(|_| !self.removes) {
            let actions = nodes.iter().map(|node| action(node, effect));
            return Ok((format!("taint {selector} with {taint}"), actions.collect()));
        }
        let known = || nodes.iter().flat_map(|node| taints(plan, node).into_iter().map(move |taint| (*node, taint)));
        let meant = known().filter(|(_, it)| it.key == *key && self.effect.is_none_or(|effect| effect == it.effect));
        let actions: Vec<Action> = meant.map(|(node, taint)| action(node, taint.effect)).collect();
        if actions.is_empty() {
            let error = wrong(format!("no node of \"{}\" has the taint {taint}", short(selector)));
            let known: SortedSet<String> = known().map(|(_, it)| format!("{}:{:?}", it.key, it.effect)).collect();
            return Err(match known.is_empty() {
                true => error,
                false => error.expecting(format!("one of {}", known.into_iter().collect::<Vec<_>>().join(", "))),
            });
        }
        Ok((format!("remove the taint {taint} from {selector}"), actions))
    }
}

/// The taints of a node after the steps that the plan has so far.
fn taints<'p>(plan: &'p Plan, node: &'p NodePlan) -> Vec<&'p Taint> {
    let imported = plan.imported.iter().flat_map(|imported| &imported.objects).filter_map(|object| object.as_node());
    let dumped = imported.filter(|it| it.meta.name == node.shape.name).map(|it| &it.spec.taints[..]).next();
    let mut taints: Vec<&Taint> = dumped.unwrap_or(&node.shape.taints).iter().collect();
    for step in &plan.steps {
        if let Action::Taint(change) = &step.action
            && change.node == node.shape.name
        {
            taints.retain(|other| other.key != change.taint.key || other.effect != change.taint.effect);
            taints.extend((!change.remove).then_some(&change.taint));
        }
    }
    taints
}

pub(crate) fn node(plan: &Plan, id: NodeId) -> &NodePlan {
    &plan.nodes[id.0 as usize]
}

/// The nodes after the steps that the plan has so far: the old ones or their successors, and the
/// added ones.
pub(crate) fn present(plan: &Plan) -> (Vec<&NodePlan>, Vec<&NodePlan>) {
    let (mut nodes, mut added): (Vec<&NodePlan>, Vec<&NodePlan>) = (plan.first_nodes().collect(), Vec::new());
    // The scenario's own steps may come after the changes.
    for step in plan.steps.iter().filter(|step| step.at == clustersim_base::Time::NEVER) {
        if let Action::AddNodes(addition) = &step.action {
            added.extend(addition.nodes.iter().map(|(id, _)| node(plan, *id)));
        } else if let Action::ReplaceNodes(replacement) = &step.action {
            let successors: SortedMap<&Name, NodeId> =
                replacement.pairs.iter().map(|pair| (&pair.drain.node, pair.new)).collect();
            for old in nodes.iter_mut().chain(&mut added) {
                *old = successors.get(&old.shape.name).map_or(*old, |new| node(plan, *new));
            }
        }
    }
    (nodes, added)
}

/// Returns the [`present`] nodes that a selector matches. Added nodes count only if it matches
/// no others, so that pods can move from the old nodes of a pool to its new ones.
pub(crate) fn select<'p>(plan: &'p Plan, selector: &str) -> Result<Vec<&'p NodePlan>, InputError> {
    let (nodes, added) = present(plan);
    node_selection::select(&nodes, selector)
        .or_else(|error| node_selection::select(&added, selector).map_err(|_| error))
}

/// The patches that let all NodePools consolidate, after the steps that the plan has so far.
pub(crate) fn consolidate(plan: &Plan) -> Result<Vec<Action>, InputError> {
    if !plan.is_autoscaled() {
        let error = wrong("the cluster has no NodePools, and no node groups with known limits".to_owned());
        return Err(error.expecting(
            "a dump with the objects of its autoscaler; sim import --help has the command. Without an autoscaler, \
             --drain NODE shows whether you can do without a node",
        ));
    }
    let pools: SortedMap<Key, NodePool> =
        plan.manifests().filter_map(|it| NodePool::of(it).map(|pool| (it.key(), pool))).collect();
    let patch = |(key, pool): (Key, NodePool)| {
        let policy =
            (pool.policy == Consolidation::WhenEmpty).then_some(("consolidationPolicy", "WhenEmptyOrUnderutilized"));
        let after = pool.consolidate_after.is_none().then_some(("consolidateAfter", "0s"));
        let fields: serde_json::Value = policy.into_iter().chain(after).collect();
        policy.or(after).map(|_| Action::Patch { key, fields: json!({ "spec": { "disruption": fields } }) })
    };
    Ok(pools.into_iter().filter(|_| plan.has_karpenter()).filter_map(patch).collect())
}

/// The setting that a question gets if it [`needs_karpenter`].
pub(crate) const WITH_KARPENTER: &str = "autoscaling.karpenter={}";

/// Whether manifests bring the first NodePool to a dump without a sign of Karpenter. A cluster
/// knows that kind only once Karpenter is installed.
pub(crate) fn needs_karpenter(plan: &Plan, question: &Question) -> bool {
    let is_absent = plan.imported.as_ref().is_some_and(|it| it.knowledge.node_autoscaler.as_deref() != Some(KARPENTER));
    let is_decided = |set: &String| set.starts_with("autoscaling.karpenter") || set.starts_with("autoscaling.use");
    is_absent
        && !plan.has_karpenter()
        && !question.sets.iter().any(is_decided)
        && plan.manifests().any(|it| it.kind() == Kind::node_pool())
}
