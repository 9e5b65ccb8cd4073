//! Finds the columns of a CSV file of jobs or pods, and reads one row.

use clustersim_base::{Duration, Name};
use clustersim_scheduler::policies::{MOST_GPUS, WHOLE_GPU};

use crate::Findings;
use crate::cells::Cells;
use crate::columns::{Column, Wanted};
use crate::formats::Format;
use crate::pods::{Field, PodNames, Shape};
use crate::slurm::{self, Tres};
use crate::table::CsvTable;
use crate::values::{self, Dimension, is_missing};

pub(crate) const CPU: &str = "cpu cpus cores ncpus numcpu numcpus cpunum cpucount vcpu vcpus alloccpus reqcpus cpurequest \
                              cpurequests cpurequested requestedcpu requestedcpus procs processors";
pub(crate) const MEMORY: &str =
    "memory mem ram reqmem memoryrequest memoryrequests memoryrequested requestedmemory memrequest";
pub(crate) const GPUS: &str = "gpu numgpu numgpus ngpus gpunum gpucount gpurequest gpusrequested";
const NAME: &str = "pod podname podid taskid jobid jobidraw id job task jobname taskname";
const ARRIVAL: &str = "arrival arrivaltime submit submittime submitted submittedat submittedtime submission submissiontime \
                       creationtime createtime created createdat queuedat timestamp";
const DURATION: &str = "duration runtime elapsed elapsedraw elapsedtime executiontime exectime";
const START: &str = "start starttime started startedat scheduledtime";
const END: &str = "end endtime ended endedat finish finishtime finished finishedat completedat deletiontime";
const ESTIMATE: &str =
    "estimate estimatedduration estimatedruntime estduration estruntime timelimit walltime requestedtime";
const QUEUE: &str = "queuename partition team tenant account project";
const NODES: &str = "nnodes nodenum numnodes nodecount allocnodes reqnodes";
const WORKERS: &str = "workernum numworkers instnum numinst";
const WAIT: &str = "wait waittime queuetime queuewait";

/// The most pods or GPUs of one row.
const MOST_OF_ROW: i64 = 1_000_000;

/// The column of each [`Field`].
#[derive(Default)]
pub struct Layout {
    columns: [Option<Column>; Field::COUNT],
    pub format: Option<&'static Format>,
}

/// The requests of a row, and the number of its pods.
pub struct Size {
    pub shape: Shape,
    pub pods: i64,
    /// Whether `shape` is that of one pod, and not of all together.
    pub is_of_one: bool,
}

/// The times of a row.
pub struct Times {
    pub arrival: Option<Duration>,
    pub duration: Option<Duration>,
    pub wait: Option<Duration>,
}

/// The numbers of rows whose times give no true duration.
#[derive(Default)]
pub struct OddTimes {
    pub without_start: usize,
    pub ending_first: usize,
}

/// Why a row of Slurm is no job that ran.
pub enum NoJob {
    Step,
    NeverStarted,
}

pub(crate) fn in_units_of_openb(cpu: Column, memory: Column) -> [Column; 2] {
    [Column { unit: Some(1), ..cpu }, Column { unit: Some(1 << 20), ..memory }]
}

impl Layout {
    pub fn get(&self, field: Field) -> Option<Column> {
        self.columns[field as usize]
    }

    pub fn is_slurm(&self) -> bool {
        self.format.is_some_and(|format| format.is_slurm)
    }

    fn find(table: &CsvTable, wanted: &[(Field, Wanted)], findings: &mut Findings) -> Option<Layout> {
        let columns = Vec::from_iter(wanted.iter().map(|(_, wanted)| *wanted));
        let found = table.search(&columns);
        table.report(&columns, &found, findings)?;
        let mut layout = Layout::default();
        for ((field, _), column) in wanted.iter().zip(found) {
            layout.columns[*field as usize] = column;
        }
        Some(layout)
    }

    pub fn of_openb(table: &CsvTable, findings: &mut Findings) -> Option<Layout> {
        let wanted = [
            (Field::Name, Wanted::required("name")),
            (Field::Cpu, Wanted::required("cpu_milli")),
            (Field::Memory, Wanted::required("memory_mib")),
            (Field::Gpus, Wanted::required("num_gpu")),
            (Field::GpuMilli, Wanted::required("gpu_milli")),
            (Field::GpuModels, Wanted::optional("gpu_spec")),
            (Field::Arrival, Wanted::optional("creation_time")),
            (Field::Start, Wanted::optional("scheduled_time")),
            (Field::End, Wanted::optional("deletion_time")),
        ];
        let mut layout = Layout::find(table, &wanted, findings)?;
        let [cpu, memory] = in_units_of_openb(layout.get(Field::Cpu)?, layout.get(Field::Memory)?);
        layout.columns[Field::Cpu as usize] = Some(cpu);
        layout.columns[Field::Memory as usize] = Some(memory);
        Some(layout)
    }

    pub fn of_csv(table: &CsvTable, names: &PodNames, findings: &mut Findings) -> Option<Layout> {
        let format = Format::of(table);
        let wanted = wanted(table, &|field| names.get(field).or_else(|| format?.column(field, table)));
        let has = |field| wanted.iter().any(|(own, wanted)| *own == field && table.search(&[*wanted])[0].is_some());
        let has_requests = [Field::Cpu, Field::Gpus, Field::Tres].into_iter().any(has);
        if !has_requests && names.get(Field::Cpu).is_none() {
            let expected = "its name in the first line, or another name as in --set trace.podColumns.cpu=NAME";
            let error = table.missing("cpu");
            findings.errors.push(if table.width() > 1 { error.expecting(expected) } else { error });
            return None;
        }
        if let Some(format) = format {
            let is_told = |(field, name): &&(Field, &str)| {
                names.get(*field).is_none() && format.column(*field, table) == Some(name)
            };
            let told = format.columns.iter().filter(is_told).filter(|(_, name)| !name.is_empty());
            let meanings = String::from_iter(told.map(|(field, name)| format!(", \"{name}\" as {}", field.name())));
            table.warn(findings, 0, format!("read as {}{meanings}", format.name));
        }
        let mut layout = Layout { format, ..Layout::find(table, &wanted, findings)? };
        for (resource, fields) in [("CPU", [Field::Cpu; 2]), ("memory", [Field::Memory, Field::MemoryOfPod])] {
            if fields.iter().chain([&Field::Tres]).all(|field| layout.get(*field).is_none()) {
                table.warn(findings, 0, format!("no column has the {resource}, so the pods request none"));
            }
        }
        layout.columns[Field::Arrival as usize] = layout.get(Field::Arrival).or(layout.get(Field::Start));
        Some(layout)
    }

    /// `None` if the row is a job that ran, or the file is not Slurm's.
    pub fn no_job(&self, cells: &Cells) -> Option<NoJob> {
        let is_empty = |field| self.get(field).is_some_and(|column| is_missing(cells.text(column)));
        if !self.is_slurm() {
            None
        } else if cells
            .table
            .find("JobID")
            .or(cells.table.find("JobIDRaw"))
            .is_some_and(|id| cells.row.cell(id).contains('.'))
        {
            Some(NoJob::Step)
        } else {
            (is_empty(Field::Start) || is_empty(Field::Tres)).then_some(NoJob::NeverStarted)
        }
    }

    pub fn name(&self, cells: &Cells) -> Name {
        match cells.text(self.get(Field::Name)) {
            "" => format!("line-{}", cells.row.line).into(),
            name => Name::new(name),
        }
    }

    pub fn size(&self, cells: &mut Cells) -> Size {
        let tres = self.tres(cells);
        let mut count =
            |field| self.get(field).filter(|it| !is_missing(cells.text(*it))).map(|it| cells.whole(it, MOST_OF_ROW));
        let workers = count(Field::Workers);
        let shares_gpus = self.format.is_some_and(|format| format.shares_gpus);
        let pods = workers.or(count(Field::Nodes)).or(tres.nodes).unwrap_or(1).clamp(1, MOST_OF_ROW);
        let cpu = tres.cpu.or_else(|| self.amount(cells, Field::Cpu, Dimension::Cpu)).unwrap_or(0);
        let memory = tres.memory.or_else(|| self.memory(cells, pods, cpu)).unwrap_or(0);
        let (gpus, gpu_milli) = match tres.gpus {
            0 if shares_gpus => self.shared_gpus(cells, pods),
            0 => self.gpus(cells),
            gpus => (gpus as usize, WHOLE_GPU),
        };
        let shape = Shape {
            cpu,
            memory,
            gpus,
            gpu_milli,
            models: cells.text(self.get(Field::GpuModels)).into(),
            priority: self.get(Field::Priority).map(|column| priority(cells, column)),
            queue: cells.text(self.get(Field::Queue)).into(),
        };
        Size { shape, pods, is_of_one: workers.is_some() }
    }

    fn tres(&self, cells: &mut Cells) -> Tres {
        let Some(column) = self.get(Field::Tres) else { return Tres::default() };
        Tres::parse(cells.text(column)).unwrap_or_else(|| {
            let message = format!("\"{}\" is no list of resources", clustersim_manifest::short(cells.text(column)));
            cells.wrong(column, message, "a value such as cpu=16,gres/gpu=2,mem=128G,node=1");
            Tres::default()
        })
    }

    /// The known formats have empty cells for jobs that requested nothing.
    fn amount(&self, cells: &mut Cells, field: Field, dimension: Dimension) -> Option<i64> {
        let column = self.get(field).filter(|column| self.format.is_none() || !is_missing(cells.text(*column)))?;
        Some(cells.amount(column, dimension))
    }

    fn memory(&self, cells: &mut Cells, pods: i64, cpu: i64) -> Option<i64> {
        if let Some(of_pod) = self.amount(cells, Field::MemoryOfPod, Dimension::Memory) {
            return Some(of_pod.saturating_mul(pods).min(values::MOST_AMOUNT));
        }
        let of_slurm = self.get(Field::Memory).filter(|column| self.is_slurm() && column.unit.is_none());
        let bytes = of_slurm.and_then(|column| slurm::memory(cells.text(column), pods, cpu / 1000));
        bytes.or_else(|| self.amount(cells, Field::Memory, Dimension::Memory))
    }

    /// The number of GPUs, and the thousandths of each. As in the study of openb, more than a whole
    /// GPU counts as one.
    fn gpus(&self, cells: &mut Cells) -> (usize, i64) {
        let Some(column) = self.get(Field::Gpus).filter(|column| !cells.text(*column).is_empty()) else {
            return (0, 0);
        };
        let unit = column.unit.unwrap_or(WHOLE_GPU as u64) as f64;
        let thousandths = values::decimal(cells.text(column)).map(|number| (number * unit).round() as i64);
        let (count, milli) = match (self.get(Field::GpuMilli), thousandths) {
            (Some(milli), _) => (cells.whole(column, MOST_GPUS as i64), cells.whole(milli, i64::MAX).min(WHOLE_GPU)),
            (None, Some(share @ ..WHOLE_GPU)) => (1, share),
            (None, Some(all)) if column.unit.is_some() => {
                ((all as u64).div_ceil(1000).min(MOST_OF_ROW as u64) as i64, WHOLE_GPU)
            }
            (None, _) => (cells.whole(column, MOST_OF_ROW), WHOLE_GPU),
        };
        if count == 0 || milli == 0 { (0, 0) } else { (count as usize, milli) }
    }

    /// The same for a total that gives each pod an equal share, which may be a part of a GPU.
    fn shared_gpus(&self, cells: &mut Cells, pods: i64) -> (usize, i64) {
        let Some(total) = values::decimal(cells.text(self.get(Field::Gpus))) else { return self.gpus(cells) };
        match (total * WHOLE_GPU as f64 / pods as f64).round() as i64 {
            ..=0 => (0, 0),
            share @ ..WHOLE_GPU => (pods as usize, share),
            each => (((each as u64).div_ceil(1000) as i64).saturating_mul(pods).min(MOST_OF_ROW) as usize, WHOLE_GPU),
        }
    }

    pub fn times(&self, cells: &mut Cells, has_dates: &mut Option<bool>, odd: &mut OddTimes) -> Times {
        let arrival = cells.instant(self.get(Field::Arrival), has_dates);
        let start = match self.get(Field::Start) {
            // Beside a duration, the start only gives the recorded wait, and may be wrong.
            Some(column) if self.get(Field::End).is_none() && *has_dates == Some(true) => {
                values::date(cells.text(column))
            }
            Some(column) if self.get(Field::End).is_none() => values::span(cells.text(column), column.unit),
            column => cells.instant(column, has_dates),
        };
        let end = cells.instant(self.get(Field::End), has_dates);
        // A pod that was never scheduled is assumed to run from its creation.
        let until_end = end.map(|end| end.saturating_sub(start.or(arrival).unwrap_or_default()));
        let duration = cells.span(self.get(Field::Duration));
        if duration.is_none() && end.is_some() {
            odd.without_start += usize::from(self.get(Field::Start).is_some() && start.is_none());
            odd.ending_first += usize::from(end < start.or(arrival));
        }
        let until_start = start.zip(arrival).filter(|_| self.get(Field::Start) != self.get(Field::Arrival));
        let stated = self.get(Field::Wait).and_then(|column| values::span(cells.text(column), column.unit));
        let wait = stated.or(until_start.map(|(start, arrival)| start.saturating_sub(arrival)));
        Times { arrival, duration: duration.or(until_end), wait }
    }
}

/// The columns to look for. `named` has the names that the scenario or the format gives.
fn wanted<'a>(table: &CsvTable, named: &dyn Fn(Field) -> Option<&'a str>) -> Vec<(Field, Wanted<'a>)> {
    let has = |wanted: Wanted| table.search(&[wanted])[0].is_some();
    let usual = |field: Field, dimension, synonyms| (field, Wanted::optional(field.name()).of(dimension).or(synonyms));
    // Earlier versions ignored these columns, so they may hold anything.
    let if_plausible = |field: Field, dimension, synonyms| match table.find(field.name()) {
        Some(position) if !table.may_hold(position, dimension) => (field, Wanted::none().of(dimension)),
        Some(_) | None => usual(field, dimension, synonyms),
    };
    let mut arrival = usual(Field::Arrival, Dimension::Instant, ARRIVAL);
    if !has(arrival.1) {
        arrival.1 = arrival.1.or(START);
    }
    let duration = usual(Field::Duration, Dimension::Span, DURATION);
    let mut end = if_plausible(Field::End, Dimension::Instant, END);
    if has(duration.1.unless(named(Field::Duration))) {
        end.1 = Wanted::none().of(Dimension::Instant);
    }
    let has_tres = ["AllocTRES", "ReqTRES"].into_iter().find(|name| table.find(name).is_some());
    let all = [
        usual(Field::Name, Dimension::Text, NAME),
        usual(Field::Cpu, Dimension::Cpu, CPU),
        usual(Field::Memory, Dimension::Memory, MEMORY),
        (Field::MemoryOfPod, Wanted::none().of(Dimension::Memory)),
        usual(Field::Gpus, Dimension::Gpus, GPUS),
        usual(Field::GpuMilli, Dimension::Text, ""),
        usual(Field::GpuModels, Dimension::Text, ""),
        (Field::Tres, Wanted::optional(has_tres.unwrap_or(""))),
        if_plausible(Field::Nodes, Dimension::Integer, NODES),
        if_plausible(Field::Workers, Dimension::Integer, WORKERS),
        arrival,
        duration,
        if_plausible(Field::Start, Dimension::Instant, START),
        end,
        if_plausible(Field::Wait, Dimension::Span, WAIT),
        if_plausible(Field::Priority, Dimension::Integer, "prio"),
        usual(Field::Queue, Dimension::Text, QUEUE),
        usual(Field::Gang, Dimension::Text, "gangid gangname podgroup"),
        if_plausible(Field::Estimate, Dimension::Span, ESTIMATE),
    ];
    all.into_iter().map(|(field, wanted)| (field, wanted.unless(named(field)))).collect()
}

fn priority(cells: &mut Cells, column: Column) -> i64 {
    let priority = values::whole_number(cells.text(column));
    if priority.is_none() && !is_missing(cells.text(column)) {
        cells.is_not(column, "a priority", "a whole number");
    }
    priority.unwrap_or(0)
}
