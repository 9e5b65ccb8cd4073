//! Lowers a trace to the workload of a cluster.
//!
//! The trace's nodes are added to those of the groups. Each pod is applied at its arrival time, and
//! exits after its duration; both are divided by `trace.speed`. Starting a container is not faster,
//! so that short pods exist longer than in the trace.
//!
//! GPUs are an extended resource, in thousandths of all GPUs of a node. The GPU model of a node is
//! a label, and the accepted models of a pod are a required node affinity. This is what a device
//! plugin for shared GPUs would show to the API, the default scheduler and the kubelet.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::words::{count, span};
use clustersim_base::{Duration, Name, Order, SortedSet, Stream, Time};
use clustersim_manifest::{Concern, InputError};
use clustersim_objects::Object;
use clustersim_objects::gang::Checkpoints;
use clustersim_objects::job_set::job_name;
use clustersim_scheduler::policies::{GPU_RESOURCE, WHOLE_GPU};
use clustersim_scheduler::study::{Pod, draw};
use clustersim_scheduler::trace::{TRACE_LABEL, TracePod, TracePods};
use clustersim_simulator::engine::plan::{Action, Behaviour, Step};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_traces::arrivals::{self, Work};
use clustersim_traces::gangs::NodeSize;
use clustersim_traces::pods::{PodRows, Shape};
use clustersim_traces::{Text, line_start};

use super::cluster::Parts;
use super::cluster::policy::has_scores;
use super::trace_objects::{Setting, job_of, job_set_of, put_into_queue, replicated_job};
use super::{Lowering, MAX_DURATION, MAX_PODS};
use crate::file::{self, Scenario, Trace};
use crate::undecided::Installed;
use crate::units::format_duration;

/// The default image of the pods. Every node has it.
const IMAGE: &str = "trace:1";
/// A run without a duration skips the time before a first arrival that is later than this.
const LATE: Duration = Duration::from_secs(86_400);
/// The time that a whole cluster gets to start, and to create each PriorityClass, before the pods
/// that name them arrive.
const BOOT: Duration = Duration::from_secs(20);
const PER_CLASS: Duration = Duration::from_millis(100);
/// The highest speed: 100 years in five minutes.
const MOST_SPEED: u64 = 10_000_000;

/// The parts of the plan that come from a trace.
#[derive(Default)]
pub struct Replay {
    pub pods: Option<Arc<TracePods>>,
    pub steps: Vec<Step>,
    pub behaviours: BTreeMap<Name, Behaviour>,
}

impl Lowering<'_> {
    /// `None` without a trace, and after an error.
    pub fn replay(&mut self, scenario: &Scenario, cluster: &file::Cluster, parts: &mut Parts) -> Option<Replay> {
        let trace = scenario.trace.as_ref()?;
        self.check_replay(trace);
        self.choose_gpu_resource();
        self.listed_nodes(trace, cluster, parts);
        match &trace.image {
            None => parts.images.preloaded.push(Name::new(IMAGE)),
            Some(image) if image.is_empty() => {
                self.error("trace.image", "the image name is empty".to_owned(), |error| error)
            }
            Some(_) => {}
        }
        let text = self.trace_text(trace, &trace.pods, "pods")?;
        let mut rows = self.trace_pods(trace, &text);
        let namespaces = self.local_queues(&text, &mut rows);
        let gpus = self.gpus_of_node(trace, &rows);
        self.split_jobs(&text, &mut rows, NodeSize { cpu: 0, gpus })?;
        self.equal_nodes(trace, cluster, parts, &text, &rows);
        if !self.errors.is_empty() {
            return None;
        }
        let cpu = (self.offered("cpu").max().unwrap_or(0) / 1000).max(1) * 1000;
        self.split_jobs(&text, &mut rows, NodeSize { cpu, gpus })?;
        rows.mend_names(&text, &mut self.findings());
        let mut pods = self.arrivals(scenario, trace, &text, &rows);
        if scenario.duration.is_none() && !pods.is_empty() {
            self.end_with_last_pod(&text, Work::of(&pods, &rows.shapes, self.start), pods.len());
        }
        let (shapes, has_gangs) = arrivals::complete(&mut pods, &rows.shapes);
        let is_alone = trace.scheduler_alone.is_some();
        if has_gangs && !is_alone && self.kueue.is_none() && scenario.policy != Some(file::Policy::External) {
            let message =
                "the scheduler of a whole cluster starts each pod of a gang by itself, so its waits are too short";
            self.findings().warn(&text, None, message.to_owned());
        }
        self.check_gpus(scenario, &text, &shapes);
        self.make_room(&text, pods.len() as u64, if is_alone { shapes.len() } else { pods.len() })?;
        self.pods += pods.len() as u64;
        let setting = Setting {
            image: trace.image.as_deref().unwrap_or(IMAGE),
            gpu_resource: self.gpu_resource.clone(),
            annotations: trace.annotations.clone(),
            namespaces,
        };
        let objects = self.templates(&text, &shapes, &setting)?;
        let checkpoints = self.checkpoints(trace);
        let resubmits = trace.resubmit || checkpoints.is_some() || self.kueue.is_some();
        let pods = TracePods { pods, resubmits, checkpoints, gpu_resource: setting.gpu_resource, ..objects };
        let installed = Installed { kueue: self.kueue.is_some(), ..Installed::default() };
        if let Some(rule) = pods.templates.first().and_then(|pod| installed.lack_for(pod)) {
            self.warn(Concern::Undecided(TRACE_LABEL.1.to_owned()), "trace.annotations", rule.sentence("the trace"));
        }
        if !is_alone {
            return self.applied(&text, pods);
        }
        let pods = Arc::new(pods);
        // Only expectations need to find pods by their names.
        if scenario.expectations.iter().any(|expectation| expectation.pods.is_some()) {
            let objects = pods.pods.iter().map(|pod| pod.object(&pods.templates));
            self.objects.extend(objects.map(|object| (object.key(), Arc::new(object))));
        }
        Some(Replay { pods: Some(pods), ..Replay::default() })
    }

    fn check_replay(&mut self, trace: &Trace) {
        let (nodes, rate) = (trace.nodes.is_some(), trace.rate.is_some());
        let has_size = trace.node_size.as_ref().is_some_and(|size| *size != Default::default());
        let idle = [
            (
                "order",
                trace.order.is_some(),
                "with a \"cluster\", the trace's times or a \"rate\" set the order of pods",
                "a scenario without a \"cluster\"",
            ),
            (
                "from",
                trace.from.is_some() && rate,
                "with a \"rate\", the trace's times have no effect",
                "only one of \"from\" and \"rate\"",
            ),
            (
                "load",
                trace.load.is_some() && !rate,
                "without a \"rate\", pods arrive as in the trace",
                "\"rate\" in the same object",
            ),
            (
                "nodeShare",
                trace.node_share.is_some() && !nodes,
                "the trace has no nodes",
                "\"nodes\" in the same object",
            ),
            (
                "nodeColumns",
                trace.node_columns.is_some() && !nodes,
                "the trace has no nodes",
                "\"nodes\" in the same object",
            ),
            ("nodeCount", trace.node_count.is_some() && nodes, "the trace has a file of nodes", "only one of both"),
            ("nodeSize", has_size && nodes, "the trace has a file of nodes", "only one of both"),
        ];
        for (field, _, message, expected) in idle.into_iter().filter(|(_, given, ..)| *given) {
            self.error(&super::at("trace", field), message.to_owned(), |error| error.expecting(expected));
        }
        self.no_fixed_columns(trace);
        let speed = trace.speed.unwrap_or(1);
        if !(1..=MOST_SPEED).contains(&speed) {
            self.error("trace.speed", format!("{speed} is out of range"), |error| {
                error.expecting(format!("1 to {MOST_SPEED}"))
            });
        }
    }

    /// Reports an error if the run or the machine can't have this many further pods.
    fn make_room(&mut self, text: &Text, pods: u64, objects: usize) -> Option<()> {
        let all = self.pods.saturating_add(pods);
        if all > MAX_PODS {
            let message = format!("{all} pods are too many");
            self.error("trace.pods", message, |error| error.expecting(format!("{MAX_PODS} or less")));
            return None;
        }
        self.fit_into_memory(text, pods, objects)
    }

    /// A job may need the GPUs or the processors of several nodes.
    fn split_jobs(&mut self, text: &Text, rows: &mut PodRows, node: NodeSize) -> Option<()> {
        let pods = rows.count_after_split(node);
        self.make_room(text, pods, 0)?;
        if pods > rows.rows.len() as u64 {
            rows.split_jobs(node);
        }
        Some(())
    }

    /// Warns of what needs thousandths of GPUs, if the cluster counts whole ones.
    fn check_gpus(&mut self, scenario: &Scenario, text: &Text, shapes: &[Shape]) {
        let resource = self.gpu_resource.clone();
        if resource == GPU_RESOURCE {
            return;
        }
        if shapes.iter().any(|shape| shape.gpus > 0 && shape.gpu_milli < WHOLE_GPU) {
            self.findings().warn(text, None, format!("a part of a GPU counts as a whole {resource}"));
        }
        if scenario.policy.as_ref().is_some_and(has_scores) && shapes.iter().any(|shape| shape.gpus > 0) {
            self.warn(Concern::Other, "policy", format!("this policy scores nodes without regard to {resource}"));
        }
    }

    fn checkpoints(&mut self, trace: &Trace) -> Option<Checkpoints> {
        let written = trace.checkpoints.as_ref()?;
        if trace.scheduler_alone.is_none() {
            let message = "only the scheduler alone simulates checkpoints".to_owned();
            self.error("trace.checkpoints", message, |error| error.expecting("\"schedulerAlone\" in the same trace"));
        }
        let [every, takes, restart] = [written.every, written.takes, written.restart].map(|it| it.map(|span| span.0));
        if every.is_some_and(|every| every < Duration::from_secs(1)) {
            self.error("trace.checkpoints.every", "this is too short".to_owned(), |error| {
                error.expecting("1s or more")
            });
        }
        for (field, time) in [("takes", takes), ("restart", restart)] {
            if time > Some(LATE) {
                let path = super::at("trace.checkpoints", field);
                self.error(&path, "this is too long".to_owned(), |error| error.expecting("1d or less"));
            }
        }
        Some(Checkpoints { every, takes: takes.unwrap_or_default(), restart: restart.unwrap_or_default() })
    }

    fn arrivals(&mut self, scenario: &Scenario, trace: &Trace, text: &Text, rows: &PodRows) -> Vec<TracePod> {
        let mut delay = scenario.workload_at.map_or(Duration::ZERO, |at| at.0);
        let classes = SortedSet::from_iter(rows.shapes.iter().filter_map(|shape| shape.priority)).len() as u64;
        if trace.scheduler_alone.is_none() && classes > 0 && delay < BOOT + PER_CLASS * classes {
            delay = BOOT + PER_CLASS * classes;
            self.assume("trace", format!("the trace begins after {}, when its PriorityClasses exist", span(delay)));
        }
        let start = self.start + delay;
        if let Some(rate) = trace.rate {
            return self.at_a_rate(trace, rate.0, rows, start);
        }
        let skipped = Some(rows.first_arrival()).filter(|first| *first > LATE && scenario.duration.is_none());
        let from = trace.from.map(|from| from.0).or(skipped).unwrap_or_default();
        let end = if scenario.duration.is_some() { self.start + self.duration } else { Time::NEVER };
        let arrivals = rows.at_their_times(from, trace.speed.unwrap_or(1), start..=end);
        let timeless = rows.work().timeless;
        if arrivals.is_empty() {
            let message = if timeless == rows.rows.len() {
                "the pods have no arrival times".to_owned()
            } else {
                format!("no pod arrives during the run, which starts at {} in the trace", format_duration(from))
            };
            let expected = "a column \"arrival\" or its name in \"trace.podColumns.arrival\", another \"trace.from\", or a \"trace.rate\"";
            self.errors.push(InputError::new(&text.shown, None, "", message).expecting(expected));
        } else if timeless > 0 {
            let first = rows.rows.iter().find(|row| row.arrival.is_none()).map(|row| line_start(row.line));
            self.findings().warn(text, first, format!("{timeless} pods have no arrival time and are left out"));
        }
        arrivals
    }

    /// Arrivals at random times and in random order.
    fn at_a_rate(&mut self, trace: &Trace, rate_milli: u64, all: &PodRows, start: Time) -> Vec<TracePod> {
        let rows = &all.rows;
        let gpus = self.offered_gpus().sum::<i64>();
        let load = self.load(trace);
        if !(1..=1_000_000_000).contains(&rate_milli) {
            self.error("trace.rate", "the rate is out of range".to_owned(), |error| {
                error.expecting("0.001/s to 1000000/s")
            });
            return Vec::new();
        }
        let mut sorted: Vec<usize> = (0..rows.len()).collect();
        sorted.order_by(|a, b| rows[*a].name.cmp(&rows[*b].name));
        let pods: Vec<Pod> = sorted
            .iter()
            .map(|row| Pod { name: Name::new(&rows[*row].name), demand: all.shape(&rows[*row]).demand() })
            .collect();
        let asked: i64 = pods.iter().map(|pod| pod.demand.gpu()).sum();
        // Without GPUs there is no load to reach: each pod arrives once.
        let (capacity, load) = if gpus == 0 || asked == 0 { (asked, 1000) } else { (gpus, load) };
        let order = draw(&pods, 0, capacity, load, self.seed);
        let mut chance: Stream = Seed(self.seed).stream("trace arrivals");
        let end = self.start + self.duration;
        let mut at = start;
        let mut arrivals = Vec::new();
        for arrival in order.pods {
            // The rate is in thousandths per second, so the mean gap is 10^12 ns divided by it.
            let gap = chance.exponential() * 1e12 / rate_milli as f64;
            at += Duration::from_nanos(gap.min(1e18) as u64);
            if at > end {
                break;
            }
            let row = &rows[sorted[arrival.pod as usize]];
            let lasts = row.duration.map(|lasts| lasts.scale(1, trace.speed.unwrap_or(1)));
            arrivals.push(TracePod { name: arrival.name(&row.name), ..row.arriving(at, lasts) });
        }
        arrivals
    }

    /// Estimates the length of a run without a duration.
    fn end_with_last_pod(&mut self, text: &Text, work: Work, pods: usize) {
        if work.endless == pods {
            let error =
                InputError::new(&text.shown, None, "", "no pod has a duration, so the run would not end".to_owned());
            let expected =
                "a column \"duration\" or its name in \"trace.podColumns.duration\", or a \"duration\" of the run";
            self.errors.push(error.expecting(expected));
        } else if work.endless > 0 {
            self.findings().warn(
                text,
                None,
                format!("{} without a duration will never end", count(work.endless, "pod")),
            );
        }
        let [cpu, memory] = ["cpu", "memory"].map(|name| self.offered(name).map(|it| it as f64).sum());
        let gpu = self.offered_gpus().map(|it| it as f64).sum();
        let seconds = work.length.as_secs().max(work.seconds_on(cpu, memory, gpu) as u64);
        if seconds > MAX_DURATION.as_secs() / 2 {
            let error = InputError::new(&text.shown, None, "", "the trace would take more than 50 years".to_owned());
            self.errors.push(error.expecting("a unit in the name of each column of times, as in \"duration_ms\""));
        }
        self.expected_length = Some(Duration::from_secs(seconds.min(MAX_DURATION.as_secs()) + 1));
    }

    /// The default end of faults that are drawn at random, which must be known before the run.
    pub fn end_of_random_faults(&mut self, path: &str) -> Time {
        let Some(expected) = self.expected_length else { return self.start + self.duration };
        let length = expected * 2;
        self.warn(
            Concern::Other,
            path,
            format!("these faults stop after {}, unless \"until\" says otherwise", span(length)),
        );
        self.start + length
    }

    /// The steps that apply the pods to a whole cluster, and how long these run.
    fn applied(&mut self, text: &Text, mut trace: TracePods) -> Option<Replay> {
        let mut replay = Replay::default();
        let job = if trace.resubmits { Some(self.job(text)?) } else { None };
        let mut objects = Vec::from_iter(trace.classes.iter().map(|class| (self.start, class.clone())));
        if self.kueue.is_some() {
            objects.extend(self.job_sets(text, &mut trace));
        }
        for pod in &trace.pods {
            let object = pod.object(&trace.templates);
            let mut applied = job.as_ref().map_or_else(|| object.clone(), |job| job_of(&object, job));
            if self.kueue.is_some() {
                put_into_queue(&mut applied, &object);
            }
            if self.kueue.is_some() && pod.gang().is_some() {
                // Its JobSet creates it.
                self.objects.insert(applied.key(), Arc::new(applied));
            } else {
                objects.push((pod.arrives, Arc::new(applied)));
            }
            // A Job without a behaviour would be assumed to end soon.
            if pod.lasts.is_some() || job.is_some() {
                let behaviour =
                    Behaviour { exits_after: pod.lasts.map(Distribution::Constant), ..Behaviour::default() };
                replay.behaviours.insert(pod.name.clone(), behaviour);
            }
        }
        for (at, object) in objects {
            if self.objects.insert(object.key(), object.clone()).is_some() {
                let message = format!("another manifest has the name {}", object.key());
                self.errors.push(InputError::new(&text.shown, None, "name", message));
            }
            replay.steps.push(step(at, object));
        }
        replay.pods = Some(Arc::new(trace));
        Some(replay)
    }

    /// A JobSet for each gang, with the arrival of its last pod. The pods get the names of its
    /// Jobs.
    fn job_sets(&mut self, text: &Text, trace: &mut TracePods) -> Vec<(Time, Arc<Object>)> {
        let mut job_sets = Vec::new();
        for (position, members) in trace.gangs().into_iter().enumerate() {
            let Some(members) = members.filter(|members| members.last() == Some(&position)) else { continue };
            let gang = trace.pods[position].job_name().clone();
            let pods = Vec::from_iter(members.iter().map(|member| trace.pods[*member].object(&trace.templates)));
            for (number, member) in members.iter().enumerate() {
                trace.pods[*member].name = job_name(&gang, &replicated_job(number), 0).into();
            }
            let has_valid_names = super::is_label(&format!("{}-0", trace.pods[position].name));
            let Some(mut job_set) = job_set_of(&gang, &pods).filter(|_| has_valid_names) else {
                let message = format!("the gang \"{}\" can't give its name to a JobSet", super::short(&gang));
                let error = InputError::new(&text.shown, None, "gang", message);
                self.errors.push(error.expecting("up to 50 lower-case letters, digits and dashes"));
                break;
            };
            put_into_queue(&mut job_set, &pods[0]);
            job_sets.push((trace.pods[position].arrives, Arc::new(job_set)));
        }
        job_sets
    }
}

fn step(at: Time, object: Arc<Object>) -> Step {
    let description = Name::from(format!("apply {}", object.key()));
    // The last pods of a trace arrive just before the end.
    Step { at, description, action: Action::Apply(vec![object]), may_fail: true, is_workload: false, is_arrival: true }
}
