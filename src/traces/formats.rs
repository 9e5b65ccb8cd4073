//! The known formats of traces. Each is recognised by its header, and says what its columns mean
//! where the usual names would mislead.

use crate::pods::Field::{self, *};
use crate::table::CsvTable;

pub struct Format {
    /// It follows "read as".
    pub name: &'static str,
    /// The header has one of the names in each of these lists.
    signs: &'static [&'static str],
    /// A name may end with a unit. An empty one says that the format lacks the field.
    pub columns: &'static [(Field, &'static str)],
    /// Whether rows may be steps or jobs that never started, and G means Gi.
    pub is_slurm: bool,
    /// Whether the GPUs of a row are the sum of the shares of its pods.
    pub shares_gpus: bool,
}

const PLAIN: Format = Format { name: "", signs: &[], columns: &[], is_slurm: false, shares_gpus: false };

/// The first format that fits counts. `docs/reference/traces.md` names their sources.
const FORMATS: [Format; 9] = [
    Format {
        name: "an export of Slurm",
        signs: &["JobID JobIDRaw", "AllocTRES ReqTRES NCPUS AllocCPUS ReqCPUS NNodes AllocNodes"],
        is_slurm: true,
        ..PLAIN
    },
    Format {
        name: "a trace of Helios, or of Philly in that form",
        signs: &["vc", "gpu_num", "submit_time", "queue"],
        columns: &[(Queue, "vc"), (Wait, "queue")],
        ..PLAIN
    },
    Format {
        name: "a trace of Acme",
        signs: &["node_num", "gpu_num", "submit_time", "queue", "gpu_time type"],
        columns: &[(Queue, ""), (Wait, "queue"), (MemoryOfPod, "mem_per_pod_GB")],
        ..PLAIN
    },
    Format {
        name: "a trace of Philly",
        signs: &["vc cluster", "num_gpus num_gpu gpu_num", "timestamp submitted_time submit_time", "duration"],
        columns: &[(Queue, "vc"), (Queue, "cluster")],
        ..PLAIN
    },
    Format {
        name: "Alibaba's trace of 2026",
        signs: &["worker_num", "gpu_request", "cpu_request"],
        columns: &[(Queue, "organization"), (Workers, "worker_num")],
        ..PLAIN
    },
    Format {
        name: "Alibaba's trace of 2025",
        signs: &["instance_sn", "memory_request", "max_instance_per_node"],
        columns: &[(Name, "instance_sn"), (Memory, "memory_request (GiB)"), (Queue, "app_name")],
        ..PLAIN
    },
    Format {
        name: "Alibaba's trace of 2023",
        signs: &["cpu_milli", "memory_mib", "num_gpu", "gpu_milli", "pod_phase"],
        ..PLAIN
    },
    Format {
        name: "Alibaba's trace of 2020",
        signs: &["inst_num", "plan_cpu", "plan_gpu"],
        columns: &[
            (Cpu, "plan_cpu (percent)"),
            (Memory, "plan_mem (GiB)"),
            (Gpus, "plan_gpu (percent)"),
            (Workers, "inst_num"),
        ],
        ..PLAIN
    },
    Format {
        name: "Alibaba's trace of 2020, as its simulator has it",
        signs: &["num_pod", "num_cpu", "num_gpu", "gpu_type"],
        columns: &[(Nodes, "num_pod")],
        shares_gpus: true,
        ..PLAIN
    },
];

impl Format {
    pub fn of(table: &CsvTable) -> Option<&'static Format> {
        let has = |names: &&str| names.split(' ').any(|name| (0..table.width()).any(|at| table.name(at) == name));
        FORMATS.iter().find(|format| format.signs.iter().all(has))
    }

    /// The column of a field, if the format says which it is and the file has it.
    pub fn column(&self, field: Field, table: &CsvTable) -> Option<&'static str> {
        let exists = |name: &&str| name.is_empty() || table.find(name.split(" (").next().unwrap_or(name)).is_some();
        self.columns.iter().filter(|(own, _)| *own == field).map(|(_, name)| *name).find(exists)
    }
}
