//! The output of processes on its way to clients: attach, and the logs of containers.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::rc::Rc;

use clustersim_base::{Duration, Time};

use super::fields::Fields;
use super::parameters::{Calendar, moment};
use super::reply::{ApiError, Outbox, Reply, Routed};
use super::terminal::{Keyboard, Typist};
use super::wire::{Body, Connection, Request};
use super::{Entry, Next, Served};
use crate::docker::client::options::Config;
use crate::docker::engine::Engine;
use crate::docker::images::written::visible;
use crate::shell::sandbox::{FIRST, Stream};
use crate::shell::streams::Streams;

/// The most bytes that the log of a container keeps. A line counts [`LINE`] bytes more.
const LONGEST_LOG: usize = 4 << 20;
const LINE: usize = 48;
/// The log cuts a longer line into pieces (moby `daemon/logger/copier.go`).
const LONGEST_LINE: usize = 16 << 10;
/// From the head of an attach to its log. docker-py loses bytes that come together with the head.
const REPLAY: Duration = Duration::from_millis(50);

/// A process that a client can attach to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attachable {
    Container(usize),
    Exec(u64),
}

/// A client that gets output.
#[derive(Debug)]
pub(super) struct Reader {
    pub connection: Connection,
    /// Whether it wants the standard output, and the standard error.
    pub wants: (bool, bool),
    pub has_frames: bool,
    /// Set if it follows the log. It then gets whole lines.
    pub view: Option<View>,
}

#[derive(Debug)]
pub(super) struct View {
    has_times: bool,
    /// In nanoseconds since 1970.
    span: RangeInclusive<i128>,
}

/// The input and the readers of one run of a process.
#[derive(Debug)]
pub(super) struct Pipes {
    pub input: Rc<Streams>,
    pub keyboard: Keyboard,
    pub readers: Vec<Reader>,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    is_kept: bool,
    lines: VecDeque<Line>,
    bytes: usize,
    /// The beginning of the next line of each stream.
    unfinished: [String; 2],
}

#[derive(Debug)]
struct Line {
    at: Time,
    stream: Stream,
    text: String,
}

impl Reader {
    /// Sends the head of an attach or of an exec.
    pub fn begin(&self, outbox: &mut Outbox, request: &Request) {
        let kind = ("Content-Type", content_type(request.upgrade && self.has_frames, request));
        match request.upgrade {
            true => {
                outbox.head(self.connection, 101, &[kind, ("Connection", "Upgrade"), ("Upgrade", "tcp")], Body::Raw)
            }
            false => outbox.head(self.connection, 200, &[kind], Body::Raw),
        }
    }

    /// The bytes that carry a text. They are empty if the client does not want its stream.
    fn encode(&self, stream: Stream, text: &str) -> Vec<u8> {
        match (if stream == Stream::Output { self.wants.0 } else { self.wants.1 }, self.has_frames) {
            (false, _) => Vec::new(),
            (true, false) => text.as_bytes().to_vec(),
            (true, true) => {
                [&[stream as u8, 0, 0, 0][..], &(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
            }
        }
    }

    pub fn send(&self, outbox: &mut Outbox, stream: Stream, text: &str) {
        outbox.bytes(self.connection, self.encode(stream, text));
    }

    fn send_lines<'a>(&self, outbox: &mut Outbox, calendar: Calendar, lines: impl Iterator<Item = &'a Line>) {
        let encode = |line: &Line| match &self.view {
            Some(view) if !view.span.contains(&calendar.nanos(line.at)) => Vec::new(),
            Some(view) if view.has_times => {
                self.encode(line.stream, &format!("{} {}", calendar.date(line.at), line.text))
            }
            Some(_) | None => self.encode(line.stream, &line.text),
        };
        outbox.bytes(self.connection, lines.flat_map(encode).collect());
    }
}

fn content_type(has_frames: bool, request: &Request) -> &'static str {
    match has_frames && !request.is_before(42) {
        true => "application/vnd.docker.multiplexed-stream",
        false => "application/vnd.docker.raw-stream",
    }
}

impl Pipes {
    /// A terminal stays open even if no client may write to it.
    pub fn new(has_terminal: bool, has_input: bool) -> Pipes {
        let input = Rc::new(Streams::new(has_terminal, has_input || has_terminal));
        Pipes { input, keyboard: Keyboard::default(), readers: Vec::new() }
    }

    pub fn of_container(config: &Config) -> Pipes {
        Pipes::new(config.tty, config.interactive)
    }
}

impl Log {
    pub fn of_container(config: &Config) -> Log {
        Log { is_kept: config.log_driver.as_deref() != Some("none"), ..Log::default() }
    }

    /// Adds output, and returns the lines that it completes.
    fn complete(&mut self, at: Time, stream: Stream, text: &str) -> Vec<Line> {
        let (unfinished, mut lines) = (&mut self.unfinished[stream as usize - 1], Vec::new());
        for piece in text.split_inclusive('\n') {
            unfinished.push_str(piece);
            if piece.ends_with('\n') || unfinished.len() >= LONGEST_LINE {
                lines.push(Line { at, stream, text: std::mem::take(unfinished) });
            }
        }
        lines
    }
}

impl Entry {
    /// Sends lines to the followers of the log, and keeps them.
    fn log(&mut self, outbox: &mut Outbox, calendar: Calendar, lines: Vec<Line>) {
        let followers = self.pipes.readers.iter().filter(|reader| reader.view.is_some());
        followers.for_each(|reader| reader.send_lines(outbox, calendar, lines.iter()));
        for line in lines.into_iter().filter(|_| self.log.is_kept) {
            self.log.bytes += line.text.len() + LINE;
            self.log.lines.push_back(line);
        }
        while self.log.bytes > LONGEST_LOG && self.log.lines.len() > 1 {
            self.log.bytes -= self.log.lines.pop_front().map_or(0, |line| line.text.len() + LINE);
        }
    }
}

impl Served {
    pub(super) fn pipes(&mut self, process: Attachable) -> Option<(&mut Pipes, &mut Outbox)> {
        let pipes = match process {
            Attachable::Container(at) => &mut self.entries.get_mut(&at)?.pipes,
            Attachable::Exec(number) => &mut self.execs.all.get_mut(&number)?.pipes,
        };
        Some((pipes, &mut self.outbox))
    }

    pub(in crate::docker) fn input_of(&self, at: usize) -> Rc<Streams> {
        self.entries.get(&at).map(|entry| Rc::clone(&entry.pipes.input)).unwrap_or_default()
    }

    /// Sends output to the readers of a process, and to the log of a container.
    pub(super) fn write(&mut self, now: Time, process: Attachable, stream: Stream, text: &str) {
        let Some((pipes, outbox)) = self.pipes(process).filter(|_| !text.is_empty()) else { return };
        let (stream, text) = match pipes.input.has_terminal {
            true => (Stream::Output, text.replace('\n', "\r\n")),
            false => (stream, text.to_owned()),
        };
        pipes.readers.retain(|reader| outbox.is_open(reader.connection));
        pipes.readers.iter().filter(|reader| reader.view.is_none()).for_each(|it| it.send(outbox, stream, &text));
        if let Attachable::Container(at) = process
            && let Some(entry) = self.entries.get_mut(&at)
        {
            let lines = entry.log.complete(now, stream, &text);
            entry.log(&mut self.outbox, self.calendar, lines);
        }
    }

    /// Ends the answers of all readers of a process.
    pub(super) fn end_readers(&mut self, process: Attachable) {
        for reader in self.pipes(process).map(|(pipes, _)| std::mem::take(&mut pipes.readers)).unwrap_or_default() {
            self.typists.remove(&reader.connection);
            self.outbox.end(reader.connection);
        }
    }
}

impl Engine {
    /// Takes the output of a process that a client has started.
    pub(in crate::docker) fn serve_output(&mut self, now: Time, at: usize, process: u32, stream: Stream, text: &str) {
        let exec = || self.exec_of(at, process).map(Attachable::Exec);
        if let Some(process) = (process == FIRST).then_some(Attachable::Container(at)).or_else(exec) {
            self.served.write(now, process, stream, text);
        }
    }

    /// Takes a line of a container that the scenario has created. It has only one output.
    pub(in crate::docker) fn serve_line(&mut self, now: Time, at: usize, line: &str) {
        if self.served.is_on && self.containers[at].spec.asked.is_none() {
            let line = visible(format!("{line}\n"));
            self.served.write(now, Attachable::Container(at), Stream::Output, &line);
        }
    }

    /// Ends the streams of a run, and prepares those of the next.
    pub(super) fn close_streams(&mut self, now: Time, at: usize) {
        let Served { entries, outbox, calendar, .. } = &mut self.served;
        let Some(entry) = entries.get_mut(&at) else { return };
        let rests = [Stream::Output, Stream::Errors].into_iter().zip(std::mem::take(&mut entry.log.unfinished));
        let lines = rests.filter(|(_, text)| !text.is_empty()).map(|(stream, text)| Line { at: now, stream, text });
        entry.log(outbox, *calendar, lines.collect());
        self.served.end_readers(Attachable::Container(at));
        if let Some((pipes, _)) = self.served.pipes(Attachable::Container(at)) {
            *pipes = Pipes::of_container(&self.containers[at].spec.config);
        }
    }

    pub(super) fn send_logs(&mut self, now: Time, connection: Connection, at: usize, request: &Request) -> Routed {
        let (container, calendar) = (&self.containers[at], self.served.calendar);
        let time = |name| moment(request.value(name), calendar.nanos(now));
        let (wants, since, until) = ((request.flag("stdout"), request.flag("stderr")), time("since")?, time("until")?);
        let Some(entry) = self.served.entries.get_mut(&at) else { return Err(ApiError::no_route()) };
        if wants == (false, false) {
            return Err(ApiError::invalid("Bad parameters: you must choose at least one stream"));
        } else if container.is_removing {
            return Err(ApiError::conflict("can not get logs from container which is dead or marked for removal"));
        } else if !entry.log.is_kept {
            return Err(ApiError::new(501, "configured logging driver does not support reading"));
        }
        let view =
            View { has_times: request.flag("timestamps"), span: since.unwrap_or(0)..=until.unwrap_or(i128::MAX) };
        let reader = Reader { connection, wants, has_frames: !container.spec.config.tty, view: Some(view) };
        let (outbox, lines) = (&mut self.served.outbox, &entry.log.lines);
        outbox.head(connection, 200, &[("Content-Type", content_type(reader.has_frames, request))], Body::Chunked);
        let skipped = lines.len().saturating_sub(request.value("tail").parse().unwrap_or(usize::MAX));
        reader.send_lines(outbox, calendar, lines.range(skipped..));
        let follows =
            request.flag("follow") && (container.is_starting || container.state.running && !container.state.restarting);
        entry.pipes.readers.retain(|other| outbox.is_open(other.connection));
        entry.pipes.readers.push(reader);
        if let Some(end) = if follows { until.map(|until| calendar.time(until)) } else { Some(now) } {
            self.end_answer_at(now, connection, end);
        }
        Ok(Reply::Later)
    }

    pub(super) fn attach(&mut self, now: Time, connection: Connection, at: usize, request: &Request) -> Routed {
        let container = &self.containers[at];
        let (name, config, state) = (&container.spec.name, &container.spec.config, container.visible());
        if state.paused {
            return Err(ApiError::conflict(format!("container {name} is paused, unpause the container before attach")));
        } else if state.restarting {
            return Err(ApiError::conflict(format!(
                "container {name} is restarting, wait until the container is running"
            )));
        }
        let closes = container.spec.asked.as_ref().is_some_and(|asked| asked.config.flag("StdinOnce")) && !config.tty;
        let typist = Typist::new(Attachable::Container(at), request.value("detachKeys"), closes)?;
        if request.flag("stdin") && request.flag("stream") && config.interactive {
            self.served.typists.insert(connection, typist);
        }
        let wants = (request.flag("stdout"), request.flag("stderr"));
        let reader = Reader { connection, wants, has_frames: !config.tty, view: None };
        reader.begin(&mut self.served.outbox, request);
        let mut exits = request.flag("stream").then_some(container.exits);
        if exits.is_some() && !self.await_result(at, &reader) {
            exits = None;
        }
        self.event(now, at, "attach", &[]);
        match self.served.entries.get_mut(&at) {
            Some(entry) if request.flag("logs") && !entry.log.lines.is_empty() => {
                self.continue_at(now + REPLAY, connection, Next::Replay { at, reader, exits });
            }
            Some(entry) if exits.is_some() => entry.pipes.readers.push(reader),
            Some(_) | None => self.served.outbox.end(connection),
        }
        Ok(Reply::Later)
    }

    /// Sends the log to a client that has attached. It then follows the run after `exits` exits.
    pub(super) fn replay(&mut self, at: usize, reader: Reader, exits: Option<u32>) {
        let Served { entries, outbox, calendar, .. } = &mut self.served;
        let Some(entry) = entries.get_mut(&at) else { return outbox.end(reader.connection) };
        reader.send_lines(outbox, *calendar, entry.log.lines.iter());
        if exits == Some(self.containers[at].exits) {
            entry.pipes.readers.push(reader);
        } else {
            outbox.end(reader.connection);
        }
    }

    pub(super) fn resize(&mut self, now: Time, at: usize, request: &Request) -> Routed {
        let size = terminal_size(request)?;
        self.check_running(at)?;
        self.event(now, at, "resize", &size);
        Ok(Reply::Empty(200))
    }
}

/// The height and the width that a request gives a terminal. No simulated program reads them.
pub(super) fn terminal_size(request: &Request) -> Result<[(&'static str, String); 2], ApiError> {
    let read = |name| match request.value(name).parse::<u32>() {
        Ok(number) => Ok(number.to_string()),
        Err(error) => Err(ApiError::invalid(format!("invalid value of {name}: {error}"))),
    };
    Ok([("height", read("h")?), ("width", read("w")?)])
}
