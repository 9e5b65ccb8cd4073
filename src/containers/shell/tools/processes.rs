//! `ps`, in the formats of busybox and of procps. A figure that is not simulated is shown as `-`.

use super::arguments::Arguments;
use crate::shell::disk::base_name;

#[derive(Clone, Debug, Default)]
pub struct ProcessRow {
    pub number: u32,
    /// 0 for a parent outside the container.
    pub parent: u32,
    pub user: Option<u64>,
    /// The process that has opened its terminal.
    pub terminal: Option<u32>,
    pub command: String,
}

/// The processes of a container, as one of its shells sees them.
#[derive(Debug)]
pub struct ProcessTable {
    pub rows: Vec<ProcessRow>,
    /// The row of the next child of that shell, without a command.
    pub child: ProcessRow,
    /// Whether process 1 may have further children.
    pub is_partial: bool,
    /// Whether the PID namespace also has the processes of other containers or of the host.
    pub is_shared: bool,
}

/// The usual formats, as values of `-o`.
const BUSYBOX: &str = "pid,user,bsdtime,args";
const PLAIN: &str = "pid,tty=TTY,time,comm=CMD";
const FULL: &str = "user=UID,pid,ppid,c,stime,tty=TTY,time,cmd";
const BSD: &str = "pid,tty=TTY,stat,bsdtime,args";
const BSD_USER: &str = "user,pid,%cpu,%mem,vsz,rss,tty=TTY,stat,start,bsdtime,args";

struct Column {
    title: String,
    width: usize,
    is_number: bool,
    cell: fn(&ProcessRow) -> String,
}

impl Column {
    /// Reads `NAME` or `NAME=TITLE`.
    fn read(written: &str) -> Option<Column> {
        let name = written.split('=').next()?;
        let number = |title: &str, width, cell| Column { title: title.to_uppercase(), width, is_number: true, cell };
        let text = |title: &str, width, cell| Column { is_number: false, ..number(title, width, cell) };
        let mut column = match name {
            "pid" => number(name, 5, |row| row.number.to_string()),
            "ppid" => number(name, 5, |row| row.parent.to_string()),
            "uid" => number(name, 5, user_id),
            "user" => text(name, 8, |row| if row.user == Some(0) { "root".to_owned() } else { user_id(row) }),
            "tty" => text("TT", 8, |row| if row.terminal.is_some() { "pts/0" } else { "?" }.to_owned()),
            "stat" => text(name, 4, |_| "S".to_owned()),
            "time" => number(name, 8, |_| "00:00:00".to_owned()),
            "bsdtime" => number("TIME", 5, |_| "0:00".to_owned()),
            "comm" => text("COMMAND", 15, program),
            "args" | "command" => text("COMMAND", 27, |row| row.command.clone()),
            "cmd" => text(name, 27, |row| row.command.clone()),
            "c" | "%cpu" | "%mem" | "vsz" | "rss" | "start" | "stime" => number(name, name.len(), |_| "-".to_owned()),
            _ => return None,
        };
        if let Some((_, title)) = written.split_once('=') {
            column.title = title.to_owned();
        }
        Some(column)
    }

    fn pad(&self, text: &str, is_right_aligned: bool) -> String {
        let width = self.width;
        let text = text.replace(char::is_control, " ");
        if is_right_aligned { format!("{text:>width$} ") } else { format!("{text:width$} ") }
    }
}

fn user_id(row: &ProcessRow) -> String {
    row.user.map_or("-".to_owned(), |user| user.to_string())
}

/// The kernel keeps 15 characters of a program's name.
fn program(row: &ProcessRow) -> String {
    base_name(row.command.split(' ').next().unwrap_or_default()).chars().take(15).collect()
}

/// The most columns of `-o`. Each may repeat a long command line.
const MOST_COLUMNS: usize = 20;

/// The output of `ps`, whose own process is `own`. `None` if the arguments are not simulated.
pub fn ps(words: &[String], rows: &[ProcessRow], own: &ProcessRow, is_busybox: bool) -> Option<String> {
    let mut words = words.to_vec();
    // The options of BSD have no dash. Their `e` and `f` mean something else.
    if let Some(first) = words.first_mut().filter(|word| word.chars().all(|letter| "auxwo".contains(letter))) {
        first.insert(0, '-');
    }
    let given = Arguments::read(&words, "A a e f u w x", if is_busybox { "o" } else { "o p" })?;
    if !given.operands.is_empty() {
        return None;
    }
    let columns = columns(&given, is_busybox)?;
    let chosen: Option<u32> = given.get("p").map(str::parse).transpose().ok()?;
    let is_shown = |row: &&ProcessRow| match chosen {
        _ if is_busybox || given.has("A e") => true,
        Some(number) => row.number == number,
        None if given.has("a") => given.has("x") || row.terminal.is_some(),
        None => row.user == own.user && (given.has("x") || row.terminal == own.terminal),
    };
    let mut lines = Vec::new();
    for row in rows.iter().filter(is_shown) {
        lines.push(String::from_iter(columns.iter().map(|it| it.pad(&(it.cell)(row), it.is_number))));
    }
    // The process may be one that is not simulated.
    if lines.is_empty() {
        return None;
    }
    if columns.iter().any(|column| !column.title.is_empty()) {
        lines.insert(0, columns.iter().map(|it| it.pad(&it.title, it.is_number && !is_busybox)).collect());
    }
    Some(lines.iter().map(|line| format!("{}\n", line.trim_end())).collect())
}

fn columns(given: &Arguments, is_busybox: bool) -> Option<Vec<Column>> {
    let mut formats = Vec::from_iter(given.options.iter().filter(|(name, _)| name == "o").map(|(_, value)| *value));
    if formats.is_empty() {
        let chosen = [("u", BSD_USER), ("f", FULL), ("a x", BSD)].into_iter().find(|(names, _)| given.has(names));
        formats.push(if is_busybox { BUSYBOX } else { chosen.map_or(PLAIN, |(_, format)| format) });
    }
    let names = Vec::from_iter(formats.iter().flat_map(|format| format.split(',')));
    if names.len() > MOST_COLUMNS {
        return None;
    }
    names.into_iter().map(Column::read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_select_processes_and_columns() {
        let first = ProcessRow { number: 1, user: Some(700), command: "/bin/sleep 9".into(), ..ProcessRow::default() };
        let own = ProcessRow { number: 2, user: Some(0), command: "ps".into(), ..ProcessRow::default() };
        let run = |line: &str, is_busybox| {
            let words = Vec::from_iter(line.split_whitespace().map(str::to_owned));
            ps(&words, &[first.clone(), own.clone()], &own, is_busybox)
        };
        let of_busybox = "PID   USER     TIME  COMMAND\n    1 700       0:00 /bin/sleep 9\n    2 root      0:00 ps\n";
        for line in ["", "aux", "-ef"] {
            assert_eq!(run(line, true).unwrap(), of_busybox);
        }
        for (line, expected) in [
            ("", Some("  PID TTY          TIME CMD\n    2 ?        00:00:00 ps\n")),
            ("-p 1 -o comm=", Some("sleep\n")),
            ("axo uid -o user=WHO", Some("  UID WHO\n  700 700\n    0 root\n")),
            ("-o wchan", None),
            ("-u root", None),
            ("auxf", None),
            ("-p 9", None),
        ] {
            assert_eq!(run(line, false).as_deref(), expected, "{line}");
        }
    }
}
