//! The process table of a container, for `ps`.

use clustersim_objects::pod::surroundings::UNKNOWN;

use super::{FIRST, Job, LONGEST_LINE, Process, Sandbox};
use crate::shell::disk::base_name;
use crate::shell::interpreter::is_plain_shell;
use crate::shell::tools::processes::{ProcessRow, ProcessTable};
use crate::shell::tools::{WRAPPERS, is_tool};

/// The container's own command. The owner of a sandbox sets it, since it may not run there.
#[derive(Debug, Default)]
pub struct MainProcess {
    /// Empty if only the image knows them.
    pub words: Vec<String>,
    pub user: Option<u64>,
    /// Whether it shares its PID namespace with other containers or the host.
    pub shares_namespace: bool,
    /// Whether the process of a client stands in for it.
    pub is_attached: bool,
}

impl MainProcess {
    fn may_have_children(&self) -> bool {
        let name = self.words.first().map_or("", |path| base_name(path));
        WRAPPERS.contains(&name) || !is_tool(name) && !is_plain_shell(&self.words)
    }
}

impl Sandbox {
    /// Gives the shell `asker` the process table, and lets it go on.
    pub(super) fn show_processes(&mut self, asker: u32) {
        let Some(process) = self.processes.get(&asker) else { return };
        let own = self.row(asker, process);
        let mut table = ProcessTable {
            rows: Vec::new(),
            child: ProcessRow { number: self.next, parent: own.number, command: String::new(), ..own },
            is_partial: false,
            is_shared: self.main.shares_namespace,
        };
        for (number, process) in self.processes.iter() {
            table.is_partial |= matches!(process.job, Job::Absent | Job::Behaviour(_)) && self.main.may_have_children();
            let is_replaced = self.main.is_attached && *number == FIRST;
            if !is_replaced && !self.is_health_check(process) {
                table.rows.push(self.row(*number, process));
            }
        }
        if let Some(Process { job: Job::Shell(shell), .. }) = self.processes.get_mut(&asker) {
            shell.processes = Some(table);
            self.ready.push_back(asker);
        }
    }

    /// The command lines of these processes are not kept.
    fn is_health_check(&self, process: &Process) -> bool {
        process.root != FIRST && process.command.is_empty()
    }

    fn row(&self, number: u32, process: &Process) -> ProcessRow {
        let shown = |number| if self.main.is_attached && number == process.root { FIRST } else { number };
        let mut command = if process.command.is_empty() { self.main.words.join(" ") } else { process.command.clone() };
        if command.is_empty() {
            command = UNKNOWN.to_owned();
        }
        if let Job::Init { .. } = process.job {
            command.insert_str(0, "/sbin/docker-init -- ");
        }
        let has_terminal = self.streams(process.root).is_some_and(|streams| streams.has_terminal);
        ProcessRow {
            number: shown(number),
            parent: process.parent.map_or(0, shown),
            user: self.insides.get(&process.root).map_or(self.main.user, |inside| inside.interior.user),
            terminal: has_terminal.then_some(process.root),
            command: command[..command.floor_char_boundary(LONGEST_LINE)].to_owned(),
        }
    }
}
