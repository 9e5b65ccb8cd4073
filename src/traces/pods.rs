//! The pods of a CSV file.

use clustersim_base::words::count;
use clustersim_base::{Duration, Map, Name, Order, SortedSet};
use clustersim_manifest::InputError;
use clustersim_objects::gang::Gang;
use clustersim_scheduler::policies::{Demand, Models};
use clustersim_scheduler::trace::Hints;

use crate::cells::Cells;
use crate::columns::Column;
use crate::gangs::Divisible;
use crate::layout::{Layout, NoJob, OddTimes, Size};
use crate::table::CsvTable;
use crate::values;
use crate::{Findings, Text, line_start};

/// A file may stand for this many pods, which is more than any run has.
const MOST_PODS: usize = 5_000_001;
/// More queues than this, all with numbers as names, are probably waits.
const MANY_QUEUES: usize = 50;
/// The highest value of a user's PriorityClass.
const MOST_PRIORITY: i64 = 1_000_000_000;

/// All properties of a pod that are part of its template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shape {
    /// Thousandths of a core.
    pub cpu: i64,
    /// Bytes.
    pub memory: i64,
    pub gpus: usize,
    /// Thousandths of each GPU.
    pub gpu_milli: i64,
    /// The accepted GPU models as written, with "|" between them. Empty: all.
    pub models: Name,
    pub priority: Option<i64>,
    pub queue: Name,
}

impl Shape {
    /// The requests, for any model of GPUs.
    pub fn demand(&self) -> Demand {
        Demand { cpu: self.cpu, memory: self.memory, gpus: self.gpus, gpu_milli: self.gpu_milli, models: Models::ANY }
    }
}

#[derive(Clone, Debug)]
pub struct PodRow {
    pub line: u32,
    pub name: Name,
    /// A position in [`PodRows::shapes`].
    pub shape: u32,
    pub arrival: Option<Duration>,
    pub duration: Option<Duration>,
    /// The size of a gang is only set when the arriving pods are known.
    pub hints: Option<Box<Hints>>,
}

#[derive(Default)]
pub struct PodRows {
    pub rows: Vec<PodRow>,
    pub shapes: Vec<Shape>,
    numbers: Map<Shape, u32>,
    /// The processors of the whole machine, if the file states them.
    pub processors: Option<i64>,
    pub divisible: Divisible,
}

/// What a column may hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Field {
    Name,
    Cpu,
    Memory,
    /// The memory of one pod, although the other requests are those of all.
    MemoryOfPod,
    Gpus,
    GpuMilli,
    GpuModels,
    /// Slurm's list of resources.
    Tres,
    /// The number of pods among which the requests are divided.
    Nodes,
    /// The number of pods of which each has the requests.
    Workers,
    Arrival,
    Duration,
    Start,
    End,
    Wait,
    Priority,
    Queue,
    Gang,
    Estimate,
}

impl Field {
    pub const COUNT: usize = Field::Estimate as usize + 1;

    /// The usual name of its column.
    pub fn name(self) -> &'static str {
        match self {
            Field::Name => "name",
            Field::Cpu => "cpu",
            Field::Memory => "memory",
            Field::MemoryOfPod => "the memory of each pod",
            Field::Gpus => "gpus",
            Field::GpuMilli => "gpu_milli",
            Field::GpuModels => "gpu_models",
            Field::Tres => "AllocTRES",
            Field::Nodes => "nodes",
            Field::Workers => "workers",
            Field::Arrival => "arrival",
            Field::Duration => "duration",
            Field::Start => "start",
            Field::End => "end",
            Field::Wait => "wait",
            Field::Priority => "priority",
            Field::Queue => "queue",
            Field::Gang => "gang",
            Field::Estimate => "estimate",
        }
    }
}

/// The names that a scenario gives to the columns of a file.
#[derive(Default)]
pub struct PodNames<'a>(pub Vec<(Field, &'a str)>);

impl<'a> PodNames<'a> {
    pub fn get(&self, field: Field) -> Option<&'a str> {
        self.0.iter().find(|(own, _)| *own == field).map(|(_, name)| *name)
    }
}

/// The state while the rows of a file are read.
#[derive(Default)]
struct Reading {
    has_dates: Option<bool>,
    odd: OddTimes,
    steps: usize,
    never_started: usize,
    /// Whether a row gives its recorded wait. The study of openb has none.
    keeps_waits: bool,
}

impl OddTimes {
    fn warn(&self, text: &Text, findings: &mut Findings) {
        for (pods, what) in [
            (self.without_start, "without a start: assumed to run from the arrival to the end"),
            (self.ending_first, "with an end before the start: assumed to take no time"),
        ] {
            if pods > 0 {
                findings.warn(text, None, format!("{} {what}", count(pods, "pod")));
            }
        }
    }
}

pub(crate) fn hints(gang: &str, estimate: Option<Duration>, wait: Option<Duration>) -> Option<Box<Hints>> {
    let gang = if values::is_missing(gang) { None } else { Some(Gang { name: gang.into(), size: 0 }) };
    Some(Hints { gang, estimate, wait }).filter(|hints| *hints != Hints::default()).map(Box::new)
}

impl PodRows {
    /// Reads a CSV file. Without `names`, it has the format of openb.
    pub fn read(text: &Text, names: Option<&PodNames>, findings: &mut Findings) -> Option<PodRows> {
        let table = CsvTable::read(text, findings)?;
        let layout = match names {
            Some(names) => Layout::of_csv(&table, names, findings)?,
            None => Layout::of_openb(&table, findings)?,
        };
        let mut pods = PodRows { rows: Vec::with_capacity(text.line_count()), ..PodRows::default() };
        let mut reading = Reading { keeps_waits: names.is_some(), ..Reading::default() };
        table.for_each_row(findings, &mut |cells| pods.read_row(&layout, cells, &mut reading));
        // The study of openb has these rules for its own trace.
        if names.is_some() {
            reading.odd.warn(text, findings);
            pods.divisible = divisible(&layout);
        }
        for (rows, noun, why) in
            [(reading.steps, "step", "of jobs"), (reading.never_started, "job", "that never started")]
        {
            if rows > 0 {
                findings.warn(text, None, format!("left out: {} {why}", count(rows, noun)));
            }
        }
        if reading.has_dates == Some(true) {
            let first = pods.first_arrival();
            for arrival in pods.rows.iter_mut().filter_map(|row| row.arrival.as_mut()) {
                *arrival = arrival.saturating_sub(first);
            }
        }
        pods.warn_of_mistakes(&table, &layout, findings);
        pods.limit_priorities(text, findings);
        pods.unless_empty(text, findings)
    }

    fn read_row(&mut self, layout: &Layout, cells: &mut Cells, reading: &mut Reading) {
        match layout.no_job(cells) {
            Some(NoJob::Step) => return reading.steps += 1,
            Some(NoJob::NeverStarted) => return reading.never_started += 1,
            None => {}
        }
        let Size { shape, pods, is_of_one } = layout.size(cells);
        let times = layout.times(cells, &mut reading.has_dates, &mut reading.odd);
        let estimate = cells.span(layout.get(Field::Estimate));
        let hints = hints(cells.text(layout.get(Field::Gang)), estimate, times.wait.filter(|_| reading.keeps_waits));
        let name = layout.name(cells);
        let row =
            PodRow { line: cells.row.line, name, shape: 0, arrival: times.arrival, duration: times.duration, hints };
        if pods == 1 {
            let shape = self.number_of(shape);
            self.rows.push(PodRow { shape, ..row });
        } else if self.rows.len() < MOST_PODS {
            self.push_job(row, &shape, pods, is_of_one);
        }
    }

    pub(crate) fn unless_empty(self, text: &Text, findings: &mut Findings) -> Option<PodRows> {
        if self.rows.is_empty() && findings.errors.is_empty() {
            findings.errors.push(InputError::new(&text.shown, None, "", "the file has no pods".to_owned()));
        }
        (!self.rows.is_empty()).then_some(self)
    }

    pub(crate) fn number_of(&mut self, shape: Shape) -> u32 {
        *self.numbers.entry(shape).or_insert_with_key(|shape| {
            self.shapes.push(shape.clone());
            self.shapes.len() as u32 - 1
        })
    }

    pub fn shape(&self, row: &PodRow) -> &Shape {
        &self.shapes[row.shape as usize]
    }

    /// The shapes of the pods that have an arrival time, or all if none has one.
    pub fn arriving_shapes(&self) -> Vec<&Shape> {
        let has_times = self.rows.iter().any(|row| row.arrival.is_some());
        let mut arrives = vec![false; self.shapes.len()];
        for row in &self.rows {
            arrives[row.shape as usize] |= row.arrival.is_some() || !has_times;
        }
        self.shapes.iter().zip(arrives).filter(|(_, arrives)| *arrives).map(|(shape, _)| shape).collect()
    }

    pub fn first_arrival(&self) -> Duration {
        self.rows.iter().filter_map(|row| row.arrival).min().unwrap_or_default()
    }

    fn warn_of_mistakes(&self, table: &CsvTable, layout: &Layout, findings: &mut Findings) {
        let most_memory = self.shapes.iter().map(|shape| shape.memory).max().unwrap_or(0);
        if let Some(Column { position, unit: None }) = layout.get(Field::Memory)
            && (1..4 << 20).contains(&most_memory)
        {
            let setting = format!("trace.podColumns.memory={} (MiB)", table.name(position));
            let message =
                format!("no pod requests more than {most_memory} bytes; for another unit, add --set '{setting}'");
            table.warn(findings, position, message);
        }
        let days_of_this_era = 36_526..55_000;
        let mut arrivals = self.rows.iter().filter_map(|row| row.arrival).peekable();
        if let Some(Column { position, unit: None }) = layout.get(Field::Arrival)
            && arrivals.peek().is_some()
            && arrivals.all(|arrival| days_of_this_era.contains(&arrival.as_secs()))
        {
            let setting = format!("trace.podColumns.arrival={} (days)", table.name(position));
            let message =
                format!("these times are read as seconds; for the dates of a spreadsheet, add --set '{setting}'");
            table.warn(findings, position, message);
        }
        let queues = SortedSet::from_iter(self.shapes.iter().map(|shape| &shape.queue));
        if let Some(Column { position, .. }) = layout.get(Field::Queue).filter(|_| layout.format.is_none())
            && queues.len() > MANY_QUEUES.min(self.rows.len() / 2).max(2)
            && queues.iter().all(|name| values::decimal(name).is_some())
        {
            let setting = format!("trace.podColumns={{\"queue\": \"\", \"wait\": \"{}\"}}", table.name(position));
            let message = format!(
                "these {} numbers are read as names of queues; if they are waits, add --set '{setting}'",
                queues.len()
            );
            table.warn(findings, position, message);
        }
        if let Some(step) = self.rows.iter().find(|row| row.name.ends_with(".batch")) {
            let message =
                "this looks like a step of a Slurm job, and counts as a further pod: sacct -X leaves steps out";
            findings.warn(table.text, Some(line_start(step.line)), message.to_owned());
        }
    }

    /// Slurm's priorities may exceed those of Kubernetes.
    fn limit_priorities(&mut self, text: &Text, findings: &mut Findings) {
        let mut all = Vec::from_iter(self.shapes.iter().filter_map(|shape| shape.priority));
        if all.iter().all(|priority| (-MOST_PRIORITY..=MOST_PRIORITY).contains(priority)) {
            return;
        }
        all.order();
        all.dedup();
        for priority in self.shapes.iter_mut().filter_map(|shape| shape.priority.as_mut()) {
            *priority = all.partition_point(|lower| lower < priority) as i64;
        }
        findings.warn(text, None, "the priorities exceed those of Kubernetes, so their ranks are used".to_owned());
    }
}

fn divisible(layout: &Layout) -> Divisible {
    if layout.get(Field::Workers).is_some() {
        Divisible::No
    } else if layout.is_slurm() || layout.get(Field::Nodes).is_some() {
        Divisible::ByGpusOrCpu
    } else {
        Divisible::ByGpus
    }
}

#[cfg(test)]
mod tests {
    use clustersim_manifest::Errors;

    use super::*;

    /// The pods, and all messages.
    fn read(text: &str, names: &PodNames) -> (PodRows, String) {
        let text = Text { shown: "f".into(), stem: String::new(), text: text.into() };
        let mut errors = Errors::default();
        let mut warnings = Vec::new();
        let pods = PodRows::read(&text, Some(names), &mut Findings { errors: &mut errors, warnings: &mut warnings });
        let messages = errors.found().iter().map(ToString::to_string).chain(warnings.iter().map(ToString::to_string));
        (pods.unwrap_or_default(), Vec::from_iter(messages).join("\n"))
    }

    #[test]
    fn the_same_pod_is_read_from_many_layouts() {
        for text in [
            "name,cpu,memory,arrival,duration\na,1,1,0,1\nb,2,4Gi,90,600",
            "JobID|NCPUS|ReqMem|Submit|Start|Elapsed\n1|1|1|2026-03-01T23:59:00|2026-03-02|1\n2|2|4G|2026-03-02T00:00:30|2026-03-03|00:10:00",
            "cpu_milli;Mem (GiB);submit_ms;runtimeMinutes\r\n1;1;0;1\r\n2000;4;90000;10\r\n",
            "cores,ram,runtime,created,started,finished\n1,1,runc,0,0,1\n2,4 GiB,runc,90,100,700",
            "cpus\tmem_mib\tstart\tend\n1\t1\t0\t1\n2\t4096\t90\t690",
        ] {
            let (pods, messages) = read(text, &PodNames::default());
            let row = pods.rows.get(1).expect(&messages);
            let times = [row.arrival, row.duration].map(|time| time.map(Duration::as_secs));
            assert_eq!(
                (pods.shape(row).cpu, pods.shape(row).memory, times),
                (2000, 4 << 30, [Some(90), Some(600)]),
                "{text}"
            );
        }
    }

    #[test]
    fn each_known_format_gives_the_same_job_of_two_nodes() {
        let helios = "job_id,vc,gpu_num,cpu_num,node_num,submit_time,duration,queue\n7,a,16,24,2,0,600,30";
        let acme =
            "job_id,node_num,gpu_num,cpu_num,mem_per_pod_GB,type,submit_time,duration,queue\n7,2,16,24,4,x,0,600,30";
        let slurm = "JobID|Partition|Submit|Start|End|AllocTRES\n7|a|0|30|630|cpu=24,gres/gpu=16,mem=8G,node=2\n\
                     7.batch||0|30|630|cpu=12,node=1\n8|a|0|None|99|";
        let of_2026 = "job_name,organization,cpu_request,gpu_request,worker_num,submit_time,duration\n7,a,12,8,2,0,600";
        let of_2020 = "job_name,inst_num,start_time,end_time,plan_cpu,plan_mem,plan_gpu\n7,2.0,0,600,1200.0,4,800.0";
        for (text, queue, memory, wait) in [
            (helios, "a", 0, Some(30)),
            (acme, "", 4_000_000_000, Some(30)),
            (slurm, "a", 4 << 30, Some(30)),
            (of_2026, "a", 0, None),
            (of_2020, "", 4 << 30, None),
        ] {
            let (pods, messages) = read(text, &PodNames::default());
            let shape =
                Shape { cpu: 12_000, memory, gpus: 8, gpu_milli: 1000, queue: queue.into(), ..Shape::default() };
            assert_eq!((&pods.shapes[..], pods.rows.len()), (&[shape][..], 2), "{messages}");
            let (row, hints) = (&pods.rows[1], pods.rows[1].hints.as_ref().unwrap());
            assert_eq!((&*row.name, &*hints.gang.as_ref().unwrap().name), ("7-1", "7"));
            assert_eq!([row.duration, hints.wait].map(|time| time.map(Duration::as_secs)), [Some(600), wait], "{text}");
            assert!(messages.contains("read as "), "{messages}");
        }
    }

    #[test]
    fn guesses_and_mistakes_are_named() {
        for (text, expected) in [
            ("cpu,runtime\n1,5", "\"runtime\" as duration"),
            ("cpu,user,priority\n1,ann,high", "not read: \"user\", \"priority\""),
            ("cpu\n1", "no column has the memory"),
            ("cpu,name\n1,\"a\n1,b\n", "f:2:3: this quote is not closed"),
            ("cpu,memory\n1,900m\n1,1g", "Mi or M for megabytes"),
            ("cpu,memory\n1,4Gn", "without Slurm's n"),
            ("cpu,submit,start,end\n1,0,None,9\n1,0,1,2", "1 pod without a start"),
            ("cpu,submit,start,end\n1,0,9,5", "1 pod with an end before the start"),
            ("cpu,mem\n1,4096", "trace.podColumns.memory=mem (MiB)"),
            ("cpu,arrival\r\n1,5\r\n\r\n1,2026-03-01", "f:4:3: arrival: \"2026-03-01\" is not like the first time"),
            ("cpu,submit\n1,03/01/2026", "is not a time"),
            ("cpu,submit\n1,46082.33", "submit (days)"),
            ("cpu,runtime\n1,about 5\n1,7", "\"about 5\" is not a time"),
            ("cpu,priority\n1,4294901759", "ranks"),
            ("name,plan_cpu\na,1", "trace.podColumns.cpu=NAME"),
            ("cpu,queue\n1,0\n1,17\n1,2580", "if they are waits"),
            ("JobID|AllocTRES\n1|cpu=x", "is no list of resources"),
            ("name,memory\na,1Gi", "no column \"cpu\""),
        ] {
            let (_, messages) = read(text, &PodNames::default());
            assert!(messages.contains(expected), "{text}: {messages}");
        }
    }

    #[test]
    fn a_scenario_names_columns_and_their_units() {
        let names = PodNames(vec![(Field::Memory, "size (MiB)"), (Field::Queue, "")]);
        let (pods, _) = read("gpu,size,memory,team\n0.25,3,1,a", &names);
        assert_eq!(pods.shapes, [Shape { memory: 3 << 20, gpus: 1, gpu_milli: 250, ..Shape::default() }]);
    }
}
