//! The pods of a CSV file.

use clustersim_base::words::count;
use clustersim_base::{Duration, Map, Name, Order};
use clustersim_manifest::InputError;
use clustersim_scheduler::policies::{Demand, MOST_GPUS, Models, WHOLE_GPU};
use clustersim_scheduler::trace::{Gang, Hints};

use crate::cells::Cells;
use crate::columns::{Column, Wanted};
use crate::table::CsvTable;
use crate::values::{self, Dimension};
use crate::{Findings, Text, line_start};

pub(crate) const CPU: &str = "cpu cpus cores ncpus numcpu numcpus cpunum cpucount vcpu vcpus alloccpus reqcpus cpurequest \
                              cpurequests cpurequested requestedcpu requestedcpus procs processors";
pub(crate) const MEMORY: &str =
    "memory mem ram reqmem memoryrequest memoryrequests memoryrequested requestedmemory memrequest";
pub(crate) const GPUS: &str = "gpu numgpu numgpus ngpus gpunum gpucount gpurequest gpusrequested";
const NAME: &str = "pod podname podid taskid jobid id job task jobname taskname";
const ARRIVAL: &str = "arrival arrivaltime submit submittime submitted submittedat submittedtime submission submissiontime \
                       creationtime createtime created createdat queuedat timestamp";
const DURATION: &str = "duration runtime elapsed elapsedraw elapsedtime executiontime exectime";
const START: &str = "start starttime started startedat scheduledtime";
const END: &str = "end endtime ended endedat finish finishtime finished finishedat completedat deletiontime";
const ESTIMATE: &str =
    "estimate estimatedduration estimatedruntime estduration estruntime timelimit walltime requestedtime";
const QUEUE: &str = "queuename partition team tenant account project";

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
}

/// The names that a scenario gives to the columns of a file.
#[derive(Default)]
pub struct PodNames<'a> {
    pub name: Option<&'a str>,
    pub cpu: Option<&'a str>,
    pub memory: Option<&'a str>,
    pub gpus: Option<&'a str>,
    pub gpu_milli: Option<&'a str>,
    pub gpu_models: Option<&'a str>,
    pub arrival: Option<&'a str>,
    pub duration: Option<&'a str>,
    pub start: Option<&'a str>,
    pub end: Option<&'a str>,
    pub priority: Option<&'a str>,
    pub queue: Option<&'a str>,
    pub gang: Option<&'a str>,
    pub estimate: Option<&'a str>,
}

#[derive(Default)]
struct Layout {
    name: Option<Column>,
    cpu: Option<Column>,
    memory: Option<Column>,
    gpus: Option<Column>,
    gpu_milli: Option<Column>,
    models: Option<Column>,
    arrival: Option<Column>,
    duration: Option<Column>,
    start: Option<Column>,
    end: Option<Column>,
    priority: Option<Column>,
    queue: Option<Column>,
    gang: Option<Column>,
    estimate: Option<Column>,
}

impl Layout {
    fn of_openb(table: &CsvTable, findings: &mut Findings) -> Option<Layout> {
        let wanted = [
            Wanted::required("name"),
            Wanted::required("cpu_milli"),
            Wanted::required("memory_mib"),
            Wanted::required("num_gpu"),
            Wanted::required("gpu_milli"),
            Wanted::optional("gpu_spec"),
            Wanted::optional("creation_time"),
            Wanted::optional("scheduled_time"),
            Wanted::optional("deletion_time"),
        ];
        let [name, cpu, memory, gpus, gpu_milli, models, arrival, start, end] = table.columns(wanted, findings)?;
        let [cpu, memory] = in_units_of_openb(cpu?, memory?).map(Some);
        Some(Layout { name, cpu, memory, gpus, gpu_milli, models, arrival, start, end, ..Layout::default() })
    }

    fn of_csv(table: &CsvTable, names: &PodNames, findings: &mut Findings) -> Option<Layout> {
        let has = |wanted: Wanted| table.search(&[wanted])[0].is_some();
        // Earlier versions ignored these columns, so they may hold anything.
        let if_plausible = |name, dimension, synonyms| match table.find(name) {
            Some(position) if !table.may_hold(position, dimension) => Wanted::none(),
            Some(_) | None => Wanted::optional(name).of(dimension).or(synonyms),
        };
        let gpus = Wanted::optional("gpus").of(Dimension::Gpus).or(GPUS).unless(names.gpus);
        let cpu = if has(gpus) { Wanted::optional("cpu") } else { Wanted::required("cpu") };
        let cpu = cpu.of(Dimension::Cpu).or(CPU).unless(names.cpu);
        if names.cpu.is_none() && !has(cpu) && !has(gpus) && table.width() > 1 {
            let expected = "its name in the first line, or another name as in --set trace.podColumns.cpu=NAME";
            findings.errors.push(table.missing("cpu").expecting(expected));
            return None;
        }
        let mut arrival = Wanted::optional("arrival").of(Dimension::Instant).or(ARRIVAL);
        if !has(arrival) {
            arrival = arrival.or(START);
        }
        let duration = Wanted::optional("duration").of(Dimension::Span).or(DURATION).unless(names.duration);
        let limit = |name, synonyms| {
            if has(duration) { Wanted::none() } else { if_plausible(name, Dimension::Instant, synonyms) }
        };
        let wanted = [
            Wanted::optional("name").or(NAME).unless(names.name),
            cpu,
            Wanted::optional("memory").of(Dimension::Memory).or(MEMORY).unless(names.memory),
            gpus,
            Wanted::optional("gpu_milli").unless(names.gpu_milli),
            Wanted::optional("gpu_models").unless(names.gpu_models),
            arrival.unless(names.arrival),
            duration,
            limit("start", START).of(Dimension::Instant).unless(names.start),
            limit("end", END).of(Dimension::Instant).unless(names.end),
            if_plausible("priority", Dimension::Integer, "prio").unless(names.priority),
            Wanted::optional("queue").or(QUEUE).unless(names.queue),
            Wanted::optional("gang").or("gangid gangname podgroup").unless(names.gang),
            if_plausible("estimate", Dimension::Span, ESTIMATE).of(Dimension::Span).unless(names.estimate),
        ];
        let [
            name,
            cpu,
            memory,
            gpus,
            gpu_milli,
            models,
            arrival,
            duration,
            start,
            end,
            priority,
            queue,
            gang,
            estimate,
        ] = table.columns(wanted, findings)?;
        for (resource, column) in [("CPU", cpu), ("memory", memory)] {
            if column.is_none() {
                table.warn(findings, 0, format!("no column has the {resource}, so the pods request none"));
            }
        }
        let arrival = arrival.or(start);
        Some(Layout {
            name,
            cpu,
            memory,
            gpus,
            gpu_milli,
            models,
            arrival,
            duration,
            start,
            end,
            priority,
            queue,
            gang,
            estimate,
        })
    }

    fn shape(&self, cells: &mut Cells) -> Shape {
        let (gpus, gpu_milli) = self.gpus(cells);
        Shape {
            cpu: self.cpu.map_or(0, |column| cells.amount(column, Dimension::Cpu)),
            memory: self.memory.map_or(0, |column| cells.amount(column, Dimension::Memory)),
            gpus,
            gpu_milli,
            models: cells.text(self.models).into(),
            priority: self.priority.map(|column| priority(cells, column)),
            queue: cells.text(self.queue).into(),
        }
    }

    /// The number of GPUs, and the thousandths of each. As in the study of openb, more than a whole
    /// GPU counts as one.
    fn gpus(&self, cells: &mut Cells) -> (usize, i64) {
        let Some(column) = self.gpus.filter(|column| !cells.text(*column).is_empty()) else { return (0, 0) };
        let (count, milli) = match (self.gpu_milli, values::decimal(cells.text(column))) {
            (None, Some(share @ ..1.0)) => (1, (share * WHOLE_GPU as f64).round() as i64),
            (None, _) => (cells.whole(column, MOST_GPUS as i64), WHOLE_GPU),
            (Some(milli), _) => (cells.whole(column, MOST_GPUS as i64), cells.whole(milli, i64::MAX).min(WHOLE_GPU)),
        };
        if count == 0 || milli == 0 { (0, 0) } else { (count as usize, milli) }
    }

    fn row(&self, cells: &mut Cells, shape: u32, has_dates: &mut Option<bool>, odd: &mut OddTimes) -> PodRow {
        let line = cells.row.line;
        let [arrival, start, end] = [self.arrival, self.start, self.end].map(|column| cells.instant(column, has_dates));
        // A pod that was never scheduled is assumed to run from its creation.
        let until_end = end.map(|end| end.saturating_sub(start.or(arrival).unwrap_or_default()));
        let name = match cells.text(self.name) {
            "" => format!("line-{line}").into(),
            name => Name::new(name),
        };
        let hints = hints(cells.text(self.gang), cells.span(self.estimate));
        let duration = cells.span(self.duration);
        if duration.is_none() && end.is_some() {
            odd.without_start += usize::from(self.start.is_some() && start.is_none());
            odd.ending_first += usize::from(end < start.or(arrival));
        }
        PodRow { line, name, shape, arrival, duration: duration.or(until_end), hints }
    }
}

/// The numbers of rows whose times give no true duration.
#[derive(Default)]
struct OddTimes {
    without_start: usize,
    ending_first: usize,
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

pub(crate) fn in_units_of_openb(cpu: Column, memory: Column) -> [Column; 2] {
    [Column { unit: Some(1), ..cpu }, Column { unit: Some(1 << 20), ..memory }]
}

fn priority(cells: &mut Cells, column: Column) -> i64 {
    let priority = values::whole_number(cells.text(column));
    if priority.is_none() && !values::is_missing(cells.text(column)) {
        cells.is_not(column, "a priority", "a whole number");
    }
    priority.unwrap_or(0)
}

pub(crate) fn hints(gang: &str, estimate: Option<Duration>) -> Option<Box<Hints>> {
    let gang = if values::is_missing(gang) { None } else { Some(Gang { name: gang.into(), size: 0 }) };
    (gang.is_some() || estimate.is_some()).then(|| Box::new(Hints { gang, estimate }))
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
        let mut has_dates = None;
        let mut odd = OddTimes::default();
        table.for_each_row(findings, &mut |cells| {
            let shape = pods.number_of(layout.shape(cells));
            pods.rows.push(layout.row(cells, shape, &mut has_dates, &mut odd));
        });
        // The study of openb has these rules for its own trace.
        if names.is_some() {
            odd.warn(text, findings);
        }
        if has_dates == Some(true) {
            let first = pods.first_arrival();
            for arrival in pods.rows.iter_mut().filter_map(|row| row.arrival.as_mut()) {
                *arrival = arrival.saturating_sub(first);
            }
        }
        pods.warn_of_mistakes(&table, &layout, findings);
        pods.limit_priorities(text, findings);
        pods.unless_empty(text, findings)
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
        let mut arrives = vec![self.rows.iter().all(|row| row.arrival.is_none()); self.shapes.len()];
        for row in &self.rows {
            arrives[row.shape as usize] |= row.arrival.is_some();
        }
        self.shapes.iter().zip(arrives).filter(|(_, arrives)| *arrives).map(|(shape, _)| shape).collect()
    }

    pub fn first_arrival(&self) -> Duration {
        self.rows.iter().filter_map(|row| row.arrival).min().unwrap_or_default()
    }

    fn warn_of_mistakes(&self, table: &CsvTable, layout: &Layout, findings: &mut Findings) {
        let most_memory = self.shapes.iter().map(|shape| shape.memory).max().unwrap_or(0);
        if let Some(Column { position, unit: None }) = layout.memory
            && (1..4 << 20).contains(&most_memory)
        {
            let setting = format!("trace.podColumns.memory={} (MiB)", table.name(position));
            let message =
                format!("no pod requests more than {most_memory} bytes; for another unit, add --set '{setting}'");
            table.warn(findings, position, message);
        }
        let days_of_this_era = 36_526..55_000;
        let mut arrivals = self.rows.iter().filter_map(|row| row.arrival).peekable();
        if let Some(Column { position, unit: None }) = layout.arrival
            && arrivals.peek().is_some()
            && arrivals.all(|arrival| days_of_this_era.contains(&arrival.as_secs()))
        {
            let setting = format!("trace.podColumns.arrival={} (days)", table.name(position));
            let message =
                format!("these times are read as seconds; for the dates of a spreadsheet, add --set '{setting}'");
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
            "JobID|NCPUS|ReqMem|Submit|Start|Elapsed\n1|1|1|2026-03-01T23:59:00|None|1\n2|2|4Gi|2026-03-02T00:00:30|None|00:10:00",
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
            ("name,memory\na,1Gi", "no column \"cpu\""),
        ] {
            let (_, messages) = read(text, &PodNames::default());
            assert!(messages.contains(expected), "{text}: {messages}");
        }
    }

    #[test]
    fn a_scenario_names_columns_and_their_units() {
        let names = PodNames { memory: Some("size (MiB)"), queue: Some(""), ..PodNames::default() };
        let (pods, _) = read("gpu,size,memory,team\n0.25,3,1,a", &names);
        assert_eq!(pods.shapes, [Shape { memory: 3 << 20, gpus: 1, gpu_milli: 250, ..Shape::default() }]);
    }
}
