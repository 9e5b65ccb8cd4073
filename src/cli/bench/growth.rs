//! `sim bench --growth`: how the work of a run grows with each of its sizes.
//!
//! Each size is run at 0, 1 and 10 times a base value. The run at 0 gives the fixed cost, which is
//! subtracted: it would hide a square. Counts decide, because they are equal on every machine.

use std::sync::LazyLock;

use clap::ValueEnum;
use clap::builder::PossibleValue;
use clustersim_base::maths;
use serde::Serialize;
use serde_json::{Value, json};

use super::commands::{self, CommandGrowth, Verb};
use super::work::{BenchWork, MeasuredCost};

pub const FACTOR: u64 = 10;
/// The largest exponent that counts as linear.
const LINEAR: f64 = 1.1;

/// What can be measured.
#[derive(Clone, Copy)]
pub enum Row {
    Size(Dimension),
    Command(Verb),
}

impl ValueEnum for Row {
    fn value_variants<'a>() -> &'a [Row] {
        static ALL: LazyLock<Vec<Row>> = LazyLock::new(|| {
            let sizes = Dimension::value_variants().iter().copied().map(Row::Size);
            sizes.chain(Verb::value_variants().iter().copied().map(Row::Command)).collect()
        });
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        match self {
            Row::Size(size) => size.to_possible_value(),
            Row::Command(verb) => verb.to_possible_value(),
        }
    }
}

/// A size of a run.
#[derive(Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Dimension {
    /// Pods that come and go
    Pods,
    /// Idle nodes
    Nodes,
    /// Steps that patch a Deployment
    Steps,
    /// ConfigMaps that are created
    Objects,
    /// Clients that write to etcd
    EtcdClients,
    /// Clients that watch etcd
    Watchers,
    /// Virtual seconds of an idle cluster
    Time,
    /// Deployments with anti-affinity, each with a Service, a budget, an autoscaler and a node
    Workloads,
    /// Nodes that the Cluster Autoscaler removes and orders again
    NodeGroups,
    /// Nodes that Karpenter consolidates and orders again
    NodePools,
}

impl Dimension {
    fn base(self) -> u64 {
        match self {
            Dimension::Pods | Dimension::Steps | Dimension::Objects | Dimension::Workloads => 100,
            Dimension::Nodes | Dimension::EtcdClients | Dimension::Watchers => 20,
            Dimension::Time => 300,
            Dimension::NodeGroups | Dimension::NodePools => 5,
        }
    }

    /// A run that has `more` of this size than the smallest one.
    fn work(self, more: u64) -> BenchWork {
        let count = more + 1;
        let writers =
            |count: u64| json!({ "count": count, "rate": "10/s", "start": "3s", "mix": { "put": 1 }, "record": false });
        let store = |clients: Value| BenchWork::shipped("bench-etcd").set("duration", "8s").set("etcdClients", clients);
        // Each new node makes the scheduler try all waiting pods again, as in Kubernetes. A short
        // delay keeps that square out of the autoscalers' figures.
        let scaled =
            |by| BenchWork::autoscaled(by, count + 2, 3_600).set("cloud.joinDelay", json!({ "constant": "10s" }));
        match self {
            Dimension::Pods => BenchWork::trace(30, count, 600),
            Dimension::Nodes => BenchWork::idle(count, 600),
            Dimension::Steps => {
                let step = |nth: u64| {
                    let fields = json!({ "metadata": { "labels": { "step": nth.to_string() } } });
                    let patch = json!({ "kind": "Deployment", "name": "web-1", "fields": fields });
                    json!({ "at": format!("{}ms", 10_000 + nth * 500_000 / count), "patch": patch })
                };
                BenchWork::cluster(3).without_faults().set("steps", (0..count).map(step).collect::<Value>())
            }
            Dimension::Objects => {
                let manifest = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "map-{copy}" } });
                BenchWork::idle(3, 600)
                    .set("initial", "empty")
                    .set("workload", json!([{ "copies": count, "manifest": manifest }]))
            }
            Dimension::EtcdClients => store(json!([writers(count)])),
            Dimension::Watchers => store(
                json!([writers(10), { "count": count, "watch": true, "interval": "1s", "mix": { "serializableGet": 1 } }]),
            ),
            Dimension::NodeGroups => scaled("clusterAutoscaler"),
            Dimension::NodePools => scaled("karpenter"),
            Dimension::Time => BenchWork::idle(20, 300 + more),
            Dimension::Workloads => BenchWork::idle(count + 2, 60).set("workload", applications(count)),
        }
    }
}

/// The workload of [`Dimension::Workloads`]. All its objects share a namespace and select by
/// labels.
pub fn applications(copies: u64) -> Value {
    let labels = json!({ "app": "web-{copy}" });
    let selector = json!({ "matchLabels": labels });
    let apart = json!([{ "topologyKey": "kubernetes.io/hostname", "labelSelector": selector }]);
    let pod = json!({
        "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": apart } },
        "containers": [{ "name": "main", "image": "nginx:1.29", "resources": { "requests": { "cpu": "100m" } } }],
    });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web-{copy}" });
    let scaling = json!({ "scaleTargetRef": target, "minReplicas": 3, "maxReplicas": 6 });
    let objects = [
        ("apps/v1", "Deployment", json!({ "replicas": 3, "selector": selector, "template": template })),
        ("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 80 }] })),
        ("policy/v1", "PodDisruptionBudget", json!({ "selector": selector, "maxUnavailable": 1 })),
        ("autoscaling/v2", "HorizontalPodAutoscaler", scaling),
    ];
    let entry = |(version, kind, spec): (&str, &str, Value)| {
        let metadata = json!({ "name": "web-{copy}" });
        let manifest = json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec });
        json!({ "copies": copies, "manifest": manifest })
    };
    objects.into_iter().map(entry).collect()
}

/// The growth with one size. An exponent is `None` if the base value added nothing.
#[derive(Serialize)]
struct Exponents {
    size: Dimension,
    base: u64,
    /// Includes the renewals that have slept.
    events: Option<f64>,
    messages: Option<f64>,
    /// Also `None` unless the base value doubles the time. A smaller difference may be noise.
    cpu_seconds: Option<f64>,
    /// At 0, 1 and 10 times the base value.
    costs: [MeasuredCost; 3],
}

impl Exponents {
    fn problem(&self) -> Option<&'static str> {
        match self.events.zip(self.messages) {
            _ if self.costs.iter().any(|cost| !cost.held) => Some("a run failed"),
            None => Some("the size has no effect"),
            Some((events, messages)) => (events.max(messages) > LINEAR).then_some("faster than linear"),
        }
    }
}

/// The exponents of the measured sizes.
#[derive(Serialize)]
pub struct Growth {
    sizes: Vec<Exponents>,
    commands: Vec<CommandGrowth>,
}

impl Growth {
    /// Measures the `named` rows, or all if there is none.
    pub fn measure(named: &[Row]) -> Result<Growth, String> {
        let measure = |size: Dimension| -> Result<Exponents, String> {
            let [none, one, ten] = [0, 1, FACTOR].map(|times| size.work(times * size.base()).measure());
            let costs = [none?, one?, ten?];
            let of = |value: fn(&MeasuredCost) -> f64| exponent(costs.each_ref().map(value));
            let events = of(|cost| (cost.events + cost.counted_renewals) as f64);
            let messages = of(|cost| cost.messages as f64);
            let is_measurable = costs[1].cpu_seconds >= 2.0 * costs[0].cpu_seconds;
            let cpu_seconds = of(|cost| cost.cpu_seconds).filter(|_| is_measurable);
            Ok(Exponents { size, base: size.base(), events, messages, cpu_seconds, costs })
        };
        let mut growth = Growth { sizes: Vec::new(), commands: Vec::new() };
        for row in if named.is_empty() { Row::value_variants() } else { named } {
            match *row {
                Row::Size(size) => growth.sizes.push(measure(size)?),
                Row::Command(verb) => growth.commands.push(CommandGrowth::measure(verb)?),
            }
        }
        Ok(growth)
    }

    pub fn held(&self) -> bool {
        self.sizes.iter().all(|size| size.problem().is_none()) && self.commands.iter().all(CommandGrowth::held)
    }

    pub fn table(&self) -> String {
        let sizes = (!self.sizes.is_empty()).then(|| self.table_of_sizes());
        let commands = (!self.commands.is_empty()).then(|| commands::table(&self.commands));
        Vec::from_iter(sizes.into_iter().chain(commands)).join("\n")
    }

    fn table_of_sizes(&self) -> String {
        let mut text = "size              1x     10x    events  messages  CPU time\n".to_owned();
        for row in &self.sizes {
            text += &format!("{:<13} {:>6} {:>7}", super::name_of(&row.size), row.base, row.base * FACTOR);
            for exponent in [row.events, row.messages, row.cpu_seconds] {
                text += &exponent.map_or(format!("{:>10}", "-"), |exponent| format!("{exponent:>10.2}"));
            }
            text += &format!("  {}\n", row.problem().unwrap_or("ok"));
        }
        text + &format!(
            "\nExponents: 1 is linear, 2 a square. Counts above {LINEAR} fail; CPU time is for information,\n\
             and is left out where it is too short to measure.\n"
        )
    }
}

/// The exponent of a cost at 0, 1 and 10 times a size.
pub fn exponent([fixed, one, ten]: [f64; 3]) -> Option<f64> {
    (one > fixed && ten > fixed).then(|| maths::ln((ten - fixed) / (one - fixed)) / maths::ln(FACTOR as f64))
}

#[cfg(test)]
mod tests {
    use super::exponent;

    #[test]
    fn a_large_fixed_cost_does_not_hide_a_square() {
        let rounded = |costs| exponent(costs).map(|exponent| (exponent * 100.0).round());
        assert_eq!(rounded([9000.0, 9005.0, 9050.0]), Some(100.0));
        assert_eq!(rounded([9000.0, 9005.0, 9500.0]), Some(200.0));
        assert_eq!(rounded([9000.0, 9000.0, 9500.0]), None);
    }
}
