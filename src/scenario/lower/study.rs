//! Lowers a scenario without a cluster, in which the scheduler alone places the pods of a trace.

use std::sync::Arc;

use clustersim_base::Order as _;
use clustersim_base::digest::Digester;
use clustersim_base::{Duration, Name};
use clustersim_manifest::InputError;
use clustersim_scheduler::policies::{Demand, FreeResources, MOST_GPUS, MOST_MODELS, Models, PolicyMix};
use clustersim_scheduler::study::timed::FixedDelays;
use clustersim_scheduler::study::{ArrivalOrder, Node, Pod, PodArrival, Study};
use clustersim_simulator::engine::plan::{Expectation, Fault, FaultPlan, Plan, Predicate, When};
use clustersim_traces::nodes::NodeRow;
use clustersim_traces::pods::{PodRow, Shape};
use clustersim_traces::{Text, line_start, names};

use super::{Lowering, at, short};
use crate::file::{self, Scenario, Trace, TraceFormat};
use crate::units::Span;

/// How many pods fit on a node of a trace: as in the study of the openb trace.
pub const PODS: i64 = 1001;
/// The default load in thousandths of all GPUs: 130 %, as in the study.
const LOAD: u64 = 1300;
/// The highest load, in thousandths of all GPUs.
const MOST_LOAD: u64 = 10_000;

impl Lowering<'_> {
    pub fn study(&mut self, scenario: &Scenario, trace: &Trace) -> Plan {
        self.nothing_of_a_cluster(scenario, trace);
        let choice = self.study_policy(scenario.policy.as_ref());
        let load = self.load(trace);
        let study = self.read_study(trace, choice, load);
        let expectations = self.study_expectations(&scenario.expectations, trace, load / 10);
        Plan {
            study: study.map(Arc::new),
            expectations,
            ..Plan::nothing(Name::new(&scenario.name), Name::new(&scenario.description), scenario.seed, self.start)
        }
    }

    /// Lowers `trace.schedulerAlone` of a scenario with a cluster.
    pub fn scheduler_alone(
        &mut self,
        scenario: &Scenario,
        cluster: &file::Cluster,
        faults: &[FaultPlan],
    ) -> Option<FixedDelays> {
        let written = scenario.trace.as_ref()?.scheduler_alone.as_ref()?;
        let more = [
            ("cluster.nodes", cluster.nodes.iter().any(|group| !group.static_pods.is_empty())),
            ("expectations", scenario.expectations.iter().any(|it| it.pods.is_none() && it.metric.is_none())),
            ("faults", !faults.iter().all(|fault| self.is_loss_of_nodes(fault))),
        ];
        for (path, _) in of_whole_clusters(scenario).into_iter().chain(more).filter(|(_, given)| *given) {
            self.error(path, "this needs more than the scheduler".to_owned(), |error| {
                error.expecting("only the pods of the trace, \"powerLoss\" of nodes, and conditions about \"pods\" or a \"metric\", or no \"schedulerAlone\"")
            });
        }
        self.only_queues();
        let delay = |span: Option<Span>, default: Duration| span.map_or(default, |span| span.0);
        let default = FixedDelays::default();
        Some(FixedDelays {
            bind: delay(written.bind, default.bind),
            start: delay(written.start, default.start),
            stop: delay(written.stop, default.stop),
        })
    }

    /// The scheduler alone has no leaders and no objects of pods, by which a fault could find
    /// machines.
    fn is_loss_of_nodes(&self, plan: &FaultPlan) -> bool {
        let Fault::PowerLoss(loss) = &plan.fault else { return false };
        let first_node = self.topology.nodes.first().map(|node| node.machine);
        plan.lookup.as_ref().is_none_or(|lookup| lookup.of.is_empty())
            && loss.on.iter().any(|it| Some(*it) >= first_node)
    }

    /// The load in thousandths of all GPUs.
    pub fn load(&mut self, trace: &Trace) -> u64 {
        let load = trace.load.map_or(LOAD, |load| load.0);
        if !(1..=MOST_LOAD).contains(&load) {
            let message = format!("{}.{}% is out of range", load / 10, load % 10);
            self.error("trace.load", message, |error| error.expecting("0.1% to 1000%"));
        }
        load.clamp(1, MOST_LOAD)
    }

    fn nothing_of_a_cluster(&mut self, scenario: &Scenario, trace: &Trace) {
        let given = [
            ("duration", scenario.duration.is_some()),
            ("workloadAt", scenario.workload_at.is_some()),
            ("trace.schedulerAlone", trace.scheduler_alone.is_some()),
            ("trace.from", trace.from.is_some()),
            ("trace.speed", trace.speed.is_some()),
            ("trace.nodeShare", trace.node_share.is_some()),
            ("trace.nodeCount", trace.node_count.is_some()),
            ("trace.nodeSize", trace.node_size.is_some()),
            ("trace.resubmit", trace.resubmit),
            ("trace.checkpoints", trace.checkpoints.is_some()),
            ("trace.annotations", !trace.annotations.is_empty()),
            ("workload", !scenario.workload.is_empty()),
            ("faults", !scenario.faults.is_empty()),
            ("trace.rate", trace.rate.is_some()),
            ("trace.image", trace.image.is_some()),
        ];
        for (path, _) in given.into_iter().chain(of_whole_clusters(scenario)).filter(|(_, given)| *given) {
            let message = "this field needs a cluster".to_owned();
            self.error(path, message, |error| error.expecting("a scenario with \"cluster\" and \"duration\""));
        }
        self.no_fixed_columns(trace);
    }

    /// Refuses column names for the formats whose columns are fixed.
    pub fn no_fixed_columns(&mut self, trace: &Trace) {
        if trace.format != TraceFormat::Csv {
            let is_openb = trace.format == TraceFormat::Openb;
            let given = [
                ("podColumns", trace.pod_columns.is_some()),
                ("nodeColumns", trace.node_columns.is_some() && is_openb),
            ];
            for (field, _) in given.into_iter().filter(|(_, given)| *given) {
                let message = format!("the format {} has fixed columns", if is_openb { "openb" } else { "swf" });
                self.error(&at("trace", field), message, |error| {
                    error.expecting("\"format\": \"csv\" in the same object")
                });
            }
        }
    }

    fn read_study(&mut self, trace: &Trace, policy: PolicyMix, load_per_mille: u64) -> Option<Study> {
        let Some(nodes_file) = &trace.nodes else {
            self.error("trace.nodes", "without a \"cluster\" the trace needs a file with nodes".to_owned(), |error| {
                error.expecting("a field such as \"nodes\": \"openb/openb_node_list_gpu_node.csv.gz\"")
            });
            return None;
        };
        let nodes_text = self.trace_text(trace, nodes_file, "nodes");
        let pods_text = self.trace_text(trace, &trace.pods, "pods");
        let order_text = trace.order.as_ref().map(|name| self.trace_text(trace, name, "order"));
        let (nodes_text, pods_text) = (nodes_text?, pods_text?);
        let mut node_rows = self.trace_nodes(trace, &nodes_text);
        let mut pod_rows = self.trace_pods(trace, &pods_text);
        if let Some(row) = pod_rows.rows.iter().find(|row| pod_rows.shape(row).gpus > MOST_GPUS) {
            let message = format!("{} GPUs are too many for one pod", pod_rows.shape(row).gpus);
            let error = InputError::new(&pods_text.shown, Some(line_start(row.line)), "", message);
            self.errors.push(error.expecting(format!("at most {MOST_GPUS}, or a \"cluster\" for gangs")));
            return None;
        }
        node_rows.order_by(|a, b| a.name.cmp(&b.name));
        let lines = pod_rows.rows.iter().map(|row| (row.name.as_str(), row.line)).collect();
        names::refuse_repeated(&pods_text, lines, "pod", &mut self.findings());
        pod_rows.rows.order_by(|a, b| a.name.cmp(&b.name));
        let models = self.gpu_models(&nodes_text, &node_rows);
        let model = |name: &String| models.binary_search(name).unwrap_or(0) as u8;
        let node = |row: &NodeRow| Node {
            name: Name::new(&row.name),
            empty: FreeResources::new(row.cpu, row.memory, PODS, row.gpus, model(&row.model)),
        };
        let accepted = Accepted::new(&pod_rows.shapes, &models);
        let pod = |row: &PodRow| Pod {
            name: Name::new(&row.name),
            demand: Demand { models: accepted.models(&pod_rows.shape(row).models), ..pod_rows.shape(row).demand() },
        };
        let nodes: Arc<[Node]> = node_rows.iter().map(node).collect();
        let pods: Arc<[Pod]> = pod_rows.rows.iter().map(pod).collect();
        if !nodes.is_empty() && nodes.iter().all(|node| node.empty.free().is_empty()) {
            self.errors.push(InputError::new(&nodes_text.shown, None, "", "no node has a GPU".to_owned()));
        }
        if trace.order.is_none() && !pods.is_empty() && pods.iter().all(|pod| pod.demand.gpus == 0) {
            let message = "no pod requests a GPU, so the load can't be reached".to_owned();
            self.errors.push(
                InputError::new(&pods_text.shown, None, "", message)
                    .expecting("\"trace.order\", or pods that request GPUs"),
            );
        }
        let mut content = Digester::default();
        [&nodes_text, &pods_text]
            .into_iter()
            .chain(order_text.iter().flatten())
            .for_each(|file| content.bytes(file.text.as_bytes()));
        let order = match order_text {
            None => None,
            Some(text) => Some(Arc::new(self.order(&text?, &pods, &nodes)?)),
        };
        let workload = Name::new(&pods_text.stem);
        Some(Study { workload, policy, nodes, pods, order, load_per_mille, content: content.digest() })
    }

    /// The GPU models of all nodes, sorted.
    fn gpu_models(&mut self, text: &Text, nodes: &[NodeRow]) -> Vec<String> {
        let mut models: Vec<String> = nodes.iter().map(|node| node.model.clone()).collect();
        models.order();
        models.dedup();
        if models.len() > MOST_MODELS {
            let message = format!("{} different GPU models are too many", models.len());
            self.errors
                .push(InputError::new(&text.shown, None, "", message).expecting(format!("at most {MOST_MODELS}")));
            models.truncate(MOST_MODELS);
        }
        models
    }

    fn order(&mut self, text: &Text, pods: &[Pod], nodes: &[Node]) -> Option<ArrivalOrder> {
        let rows = self.trace_order(text, self.seed)?;
        let mut order = ArrivalOrder::default();
        let mut seen = vec![false; nodes.len()];
        for (place, is_node, name) in rows {
            let mut wrong =
                |message: String| self.errors.push(InputError::new(&text.shown, Some(place), "name", message));
            if is_node {
                match nodes.binary_search_by(|node| node.name.as_str().cmp(&name)) {
                    Ok(index) if seen[index] => wrong(format!("the node \"{}\" is listed twice", short(&name))),
                    Ok(index) => {
                        seen[index] = true;
                        order.nodes.push(index as u32);
                    }
                    Err(_) => wrong(format!("there is no node \"{}\" in the list of nodes", short(&name))),
                }
            } else {
                match PodArrival::find(&name, |name| pods.binary_search_by(|pod| pod.name.as_str().cmp(name)).ok()) {
                    Some(arrival) => order.pods.push(arrival),
                    None => wrong(format!("there is no pod \"{}\" in the list of pods", short(&name))),
                }
            }
        }
        if let (Some(missing), true) = (seen.iter().position(|seen| !seen), self.errors.is_empty()) {
            let message = format!("the order for seed {} lacks the node \"{}\"", self.seed, nodes[missing].name);
            self.errors.push(
                InputError::new(&text.shown, None, "", message).expecting("a row with the kind \"node\" for each node"),
            );
        }
        Some(order)
    }

    fn study_expectations(&mut self, written: &[file::Expectation], trace: &Trace, most: u64) -> Vec<Expectation> {
        let mut expectations = Vec::new();
        for (index, expectation) in written.iter().enumerate() {
            let path = format!("expectations[{index}]");
            if expectation.metric.is_some() {
                expectations.extend(self.metric_expectation(expectation, &path));
                continue;
            }
            let (when, what) = (self.one_time(expectation, &path), self.one_observation(expectation, &path));
            if !(when && what) {
                continue;
            }
            let Some(allocation) = &expectation.gpu_allocation else {
                let message = "this expectation needs a cluster".to_owned();
                self.error(&path, message, |error| error.expecting("\"gpuAllocation\" with \"atEnd\": true"));
                continue;
            };
            if expectation.at_end != Some(true) {
                self.error(&path, "without a \"cluster\" only the end can be checked".to_owned(), |error| {
                    error.expecting("\"atEnd\": true")
                });
            }
            let path = at(&path, "gpuAllocation");
            let bound = |bound: Option<crate::units::Percent>| bound.map(|bound| bound.0);
            self.bounds(bound(allocation.at_least), bound(allocation.at_most), &path);
            let arrived = allocation.arrived.map(|arrived| arrived.0);
            if arrived.is_some_and(|arrived| arrived / 10 > most || arrived % 10 != 0) {
                let message = "the share is out of range".to_owned();
                self.error(&at(&path, "arrived"), message, |error| {
                    error.expecting(format!("a whole percentage, 0% to {most}%"))
                });
            }
            let share = |tenths: u64| format!("{}.{} %", tenths / 10, tenths % 10);
            let text = match (allocation.at_least, allocation.at_most) {
                (Some(least), Some(most)) => format!("{} to {}", share(least.0), share(most.0)),
                (Some(least), None) => format!("at least {}", share(least.0)),
                (None, most) => format!("at most {}", share(most.map_or(0, |most| most.0))),
            };
            // With a random order the pods request the load, with a given order any share.
            let text = match arrived.map(|arrived| arrived / 10).or(trace.order.is_none().then_some(most)) {
                Some(arrived) => format!("{text} of the GPUs in use when {arrived} % were asked for"),
                None => format!("{text} of the GPUs in use at the end"),
            };
            expectations.push(Expectation {
                description: expectation.description.as_deref().map_or_else(|| Name::from(text), Name::new),
                formerly: Name::default(),
                when: When::AtEnd,
                predicate: Predicate::GpuAllocation {
                    arrived: arrived.map(|arrived| (arrived / 10) as usize),
                    at_least: bound(allocation.at_least),
                    at_most: bound(allocation.at_most),
                },
            });
        }
        expectations
    }
}

/// The fields that need more than the scheduler, and whether the scenario has them.
fn of_whole_clusters(scenario: &Scenario) -> [(&'static str, bool); 15] {
    [
        ("imported", scenario.imported.is_some()),
        ("build", !scenario.build.is_empty()),
        ("initial", scenario.initial == file::Initial::Running),
        ("behaviours", !scenario.behaviours.is_empty()),
        ("graph", scenario.graph.is_some()),
        ("external", !scenario.external.is_empty()),
        ("networking", scenario.networking != Default::default()),
        ("traffic", !scenario.traffic.is_empty()),
        ("metrics", !scenario.metrics.is_empty()),
        ("webhooks", !scenario.webhooks.is_empty()),
        ("etcdClients", !scenario.etcd_clients.is_empty()),
        ("cloud", scenario.cloud.is_some()),
        ("autoscaling", scenario.autoscaling.is_some()),
        ("steps", !scenario.steps.is_empty()),
        ("profile", scenario.profile.is_some()),
    ]
}

/// The GPU models that the pods of a trace accept.
pub struct Accepted<'m> {
    /// All different texts of the pods, sorted. The first one is empty.
    written: Vec<Name>,
    models: &'m [String],
}

impl<'m> Accepted<'m> {
    pub fn new(pods: &[Shape], models: &'m [String]) -> Accepted<'m> {
        let mut written: Vec<Name> = pods.iter().map(|pod| pod.models.clone()).chain([Name::default()]).collect();
        written.order();
        written.dedup();
        Accepted { written, models }
    }

    pub fn models(&self, written: &Name) -> Models {
        if written.is_empty() {
            return Models::ANY;
        }
        let rank = self.written.binary_search(written).expect("it is one of them").min(usize::from(u16::MAX)) as u16;
        let bit = |name: &str| {
            self.models.binary_search_by(|model| model.as_str().cmp(name)).map_or(0, |model| 1u64 << model)
        };
        Models { rank, accepted: written.split('|').map(|name| bit(name.trim())).fold(0, |all, bit| all | bit) }
    }
}
