//! Where the input of a command comes from, and where its output goes.

use std::cell::RefCell;
use std::rc::Rc;

use clustersim_objects::images::Files;

use super::{PRINTS, Shell};
use crate::shell::disk::FOLDER;
use crate::shell::expand::{BYTES_PER_COMMAND, LONGEST, Trouble};
use crate::shell::streams::Streams;
use crate::shell::syntax::{Access, Redirection};

#[derive(Clone, Debug)]
pub(super) enum Sink {
    /// The two outputs of the process that the engine has started.
    Output,
    Errors,
    File(String),
    Text(Rc<RefCell<String>>),
}

#[derive(Clone, Debug)]
pub(super) struct Descriptors {
    pub input: Rc<Streams>,
    pub output: Sink,
    pub errors: Sink,
}

impl Descriptors {
    pub fn new(input: Rc<Streams>) -> Descriptors {
        Descriptors { input, output: Sink::Output, errors: Sink::Errors }
    }
}

impl Shell {
    /// Opens the files of redirections.
    pub(super) fn redirected(
        &mut self,
        redirections: &[Redirection],
        files: &mut Files,
    ) -> Result<Descriptors, Trouble> {
        let mut new = self.descriptors.clone();
        for Redirection { descriptor, access, word } in redirections {
            let text = self.variables.text(word)?;
            let mut disk = self.variables.disk(files);
            let sink = match (access, text.as_str()) {
                (Access::Document, _) => {
                    new.input = Streams::of(&text, &disk.inside.meter)?;
                    continue;
                }
                (_, path) if path.starts_with("/dev/tcp/") || path.starts_with("/dev/udp/") => {
                    return Err(Trouble::NotSimulated(format!("{path} is not simulated")));
                }
                (Access::Read, path) => {
                    let content = disk.read(&disk.resolve(path));
                    if content == Err(FOLDER) {
                        return Err(Trouble::NotSimulated(format!("the folder {path} as input is not simulated")));
                    }
                    new.input = Streams::of(
                        content.map_err(|why| Trouble::Failed(format!("can't open {path}: {why}")))?,
                        &disk.inside.meter,
                    )?;
                    continue;
                }
                (Access::Duplicate, "1") | (_, "/dev/stdout") => new.output.clone(),
                (Access::Duplicate, "2") | (_, "/dev/stderr") => new.errors.clone(),
                (Access::Duplicate, _) => return Err(Trouble::NotSimulated(format!(">&{text} is not simulated"))),
                (_, "/proc/1/fd/1") => Sink::Output,
                (_, "/proc/1/fd/2") => Sink::Errors,
                (Access::Write | Access::Append, path) => {
                    let whole = disk.resolve(path);
                    if matches!(&self.descriptors.output, Sink::File(open) if *open == whole && open != "/dev/null") {
                        disk.inside.leave_gap("two positions in one file are not simulated");
                    }
                    disk.write(&whole, "", *access == Access::Append)
                        .map_err(|why| Trouble::Failed(format!("can't create {path}: {why}")))?;
                    Sink::File(whole)
                }
            };
            if *descriptor == 2 {
                new.errors = sink;
            } else {
                new.output = sink;
            }
        }
        Ok(new)
    }

    pub(super) fn write(&mut self, sink: &Sink, text: &str, files: &mut Files) {
        if text.is_empty() {
            return;
        }
        let content = match sink {
            Sink::Output | Sink::Errors => {
                self.prints += u32::from(self.prints <= PRINTS);
                self.changes += u64::from(self.prints <= PRINTS);
                let is_apart = matches!(sink, Sink::Errors) && self.variables.inside.streams.is_some();
                return if is_apart { self.variables.inside.complain(text) } else { self.printed.push_str(text) };
            }
            Sink::Text(content) => &mut *content.borrow_mut(),
            Sink::File(path) if let Some(file) = files.get_mut(path) => &mut file.text,
            Sink::File(_) => return,
        };
        self.changes += 1;
        self.variables.work.set(self.variables.work.get() + text.len() as u64 / BYTES_PER_COMMAND);
        if content.len() + text.len() <= LONGEST {
            content.push_str(text);
        } else {
            self.variables.inside.meter.refuse(0);
        }
    }
}
