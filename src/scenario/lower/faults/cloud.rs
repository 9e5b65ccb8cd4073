//! The faults of the cloud.

use clustersim_autoscalers::catalog::offering_of;
use clustersim_base::words::count;
use clustersim_base::{Duration, Name};
use clustersim_manifest::Concern;
use clustersim_protocol::wire::scaling::CapacityType;
use clustersim_simulator::engine::plan::{Choice, NeverJoins, NoCapacity, Offerings, SpotInterruption, SpotMachines};

use super::{Draft, Written};
use crate::file;
use crate::lower::Lowering;

/// The selection, and the words for it: `spot machines in zone a`.
fn machines(form: &file::Offerings, path: &str, scenario: &mut Lowering<'_>) -> Option<(Offerings, String)> {
    let (on, words) = scenario.offerings(form, path)?;
    let kind = on.capacity_type.map_or("new", |it| it.name());
    Some((on, format!("{kind} machines{words}")))
}

impl Written for NoCapacity {
    type Form = file::Offerings;

    const ABOUT: &'static str = "The cloud refuses to start these machines. Running ones continue.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 0s, for: 1h, noCapacity: { zones: [a], spot: true } }"];

    fn lower(form: &file::Offerings, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        Vec::from_iter(
            machines(form, path, scenario).map(|(on, whom)| Draft::new("no capacity for", whom, NoCapacity { on })),
        )
    }
}

impl Written for NeverJoins {
    type Form = file::Offerings;

    const ABOUT: &'static str =
        "Machines that are ordered during the fault are billed, but their nodes never register.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 5m, neverJoins: { groups: [worker] } }"];

    fn lower(form: &file::Offerings, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        Vec::from_iter(
            machines(form, path, scenario).map(|(on, whom)| Draft::new("failure to join of", whom, NeverJoins { on })),
        )
    }
}

impl Written for SpotInterruption {
    type Form = file::SpotMachines;

    const ABOUT: &'static str = "The cloud takes spot machines back after a notice. \
        With `every`, the rate is that of this whole fault, not that of one machine.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, spotInterruption: { randomShare: 50% } }"];

    fn lower(
        form: &file::SpotMachines,
        path: &str,
        _lasts: Option<Duration>,
        scenario: &mut Lowering<'_>,
    ) -> Vec<Draft> {
        let file::SpotMachines { nodes, zones, instance_types, groups, random_nodes, random_share, notice } =
            form.clone();
        let selected = scenario.offerings(&file::Offerings { zones, instance_types, groups, spot: Some(true) }, path);
        let (Some((among, words)), Some(cloud)) = (selected, scenario.cloud.clone()) else { return Vec::new() };
        for (index, name) in nodes.iter().enumerate() {
            let is_later = name.rsplit_once('-').is_some_and(|(owner, _)| scenario.owner_names.contains(owner));
            if !is_later {
                scenario.node(name, &format!("{path}.nodes[{index}]"));
            }
        }
        let groups = cloud.autoscalers.groups.iter().flat_map(|config| &config.groups).map(|it| it.capacity_type);
        let present = scenario.topology.nodes.iter().map(|node| offering_of(&node.shape.labels).capacity_type);
        if cloud.autoscalers.pools.is_none() && !present.chain(groups).any(|it| it == CapacityType::Spot) {
            scenario.warn(Concern::Mistake, path, "no node or group has spot machines, so this has no effect".into());
        }
        let choose = scenario.choice(&file::Places { random_nodes, random_share, ..file::Places::default() }, path);
        let whom = match choose {
            Some(Choice::Count(number)) => count(number as usize, "spot node"),
            Some(Choice::Share(share)) => format!("{:.0} % of the spot nodes", share * 100.0),
            None if nodes.is_empty() => "all spot nodes".to_owned(),
            None => nodes.join(", "),
        };
        let nodes = (!nodes.is_empty()).then(|| nodes.iter().map(|name| Name::new(name)).collect());
        let notice = notice.map_or(cloud.spot_notice, |span| span.0);
        vec![Draft::new(
            "interruption of",
            whom + &words,
            SpotInterruption { on: SpotMachines { among, nodes, choose }, notice },
        )]
    }
}
