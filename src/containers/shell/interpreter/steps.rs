//! Runs the steps of a script.

use std::rc::Rc;

use clustersim_base::Duration;
use clustersim_objects::images::Files;

use super::redirections::Sink;
use super::{After, ENDLESS, Frame, MUCH, Outer, STEPS_PER_TURN, Shell, Trap, Turn, Waits};
use crate::shell::code::{Purpose, Step};
use crate::shell::expand::Trouble;
use crate::shell::streams::Streams;

/// The deepest nesting of functions, `eval`, pipes and `$(...)`.
const DEEPEST: usize = 250;

/// `None`: the shell goes on.
pub(super) type Done = Result<Option<Turn>, Trouble>;

impl Shell {
    /// Runs until the shell needs something from outside.
    pub fn turn(&mut self, files: &mut Files) -> Turn {
        let mut left = STEPS_PER_TURN;
        while left > 0 {
            if self.waits != Waits::No {
                self.steps = 0;
                return Turn::Waits;
            } else if self.printed.len() > MUCH
                || std::mem::take(&mut self.is_large)
                || self.variables.inside.meter.ends_turn()
            {
                break;
            } else if self.has_errors_to_send() {
                return Turn::Signals(Vec::new());
            }
            if !self.variables.inside.has_gap() {
                self.certain = self.printed.len();
            }
            self.begin_trap();
            let done = match self.frames.last_mut() {
                None if self.prompt.is_some() => {
                    left -= 1;
                    self.next_command()
                }
                None => Ok(self.end(self.variables.status)),
                Some(frame) if frame.at >= frame.steps.len() => Ok(self.leave_frame()),
                Some(frame) => {
                    let steps = Rc::clone(&frame.steps);
                    let place = frame.at;
                    frame.at += 1;
                    if !matches!(steps[place], Step::Check | Step::Round) {
                        left -= 1;
                        self.variables.work.set(self.variables.work.get() + 1);
                    }
                    self.step(&steps[place], place, files)
                }
            };
            if let Some(turn) = done.unwrap_or_else(|trouble| self.report(trouble, files)) {
                return turn;
            }
        }
        self.steps += u64::from(STEPS_PER_TURN - left);
        if self.steps > ENDLESS { Turn::Spins } else { Turn::Busy }
    }

    pub(super) fn frame(&mut self) -> &mut Frame {
        self.frames.last_mut().expect("a step belongs to a frame")
    }

    fn step(&mut self, step: &Step, place: usize, files: &mut Files) -> Done {
        let status = self.variables.status;
        match step {
            Step::Check if self.variables.is_strict && status != 0 && !self.frame().is_tested => {
                return Ok(self.end(status));
            }
            Step::Check => {}
            Step::Simple(simple) => {
                let turn = self.simple(simple, files)?;
                if let Some(Turn::Reads | Turn::Asks(_) | Turn::Lists) = turn {
                    self.frame().at = place;
                    self.variables.status = status;
                    self.steps = 0;
                }
                return Ok(turn);
            }
            Step::Jump(to) => {
                self.frame().at = *to;
                let mark = (place, self.changes);
                if std::mem::replace(&mut self.last_jump, mark) == mark && *to <= place {
                    return Ok(Some(Turn::Spins));
                }
            }
            Step::JumpIf { success, to } if (status == 0) == *success => self.frame().at = *to,
            Step::JumpIf { .. } => {}
            Step::Branch { test, result, to, end } => {
                if self.holds(test, files).inspect_err(|_| self.frame().at = *end)? == *result {
                    self.frame().at = *to;
                }
            }
            Step::Not => self.variables.status = i32::from(status == 0),
            Step::Succeed => self.variables.status = 0,
            Step::Background(steps) => return Ok(Some(self.fork(steps, true))),
            Step::Subshell(steps) => return Ok(Some(self.fork(steps, false))),
            Step::Apart(steps, purpose) => self.part(steps, *purpose)?,
            Step::Redirect { redirections, end } => {
                let new = self.redirected(redirections, files).inspect_err(|_| self.frame().at = *end)?;
                let old = std::mem::replace(&mut self.descriptors, new);
                self.frame().replaced.push(old);
            }
            Step::Restore => self.descriptors = self.frame().replaced.pop().expect("a redirection is open"),
            Step::Choose { word, branches } => {
                let text = self.variables.text(word)?;
                self.variables.inside.rely_on(&text);
                for (pattern, start) in
                    branches.iter().flat_map(|(patterns, start)| patterns.iter().map(move |pattern| (pattern, start)))
                {
                    if self.variables.pattern(pattern)?.matches(&text) {
                        self.frame().at = *start;
                        return Ok(None);
                    }
                }
                self.variables.status = 0;
            }
            Step::Define(name, steps) => {
                if self.functions.insert(name.clone(), Rc::clone(steps)).is_none() {
                    self.defined += std::mem::take(&mut self.included);
                }
                self.variables.status = 0;
            }
            Step::Items(words) => {
                let items =
                    self.variables.fields(words, files).inspect_err(|_| self.frame().loops.push(Default::default()))?;
                for item in &items {
                    self.variables.inside.rely_on(item);
                    if item.starts_with('{') && item.contains("..") {
                        self.variables.inside.leave_gap("the ranges of bash are not simulated");
                    }
                }
                self.frame().loops.push((items.into(), 0));
            }
            Step::Next { variable, end } => {
                match self.frame().loops.last_mut().and_then(|(items, _)| items.pop_front()) {
                    Some(item) => {
                        // Equal words are progress, too.
                        self.changes += 1;
                        self.set(variable, item);
                    }
                    None => self.frame().at = *end,
                }
            }
            Step::Round => self.frame().loops.last_mut().expect("a loop is open").1 = status,
            Step::Forget => self.variables.status = self.frame().loops.pop().expect("a loop is open").1,
        }
        Ok(None)
    }

    /// Reports an error of the shell itself.
    pub(super) fn report(&mut self, trouble: Trouble, files: &mut Files) -> Option<Turn> {
        let why = match &trouble {
            Trouble::NotSimulated(why) | Trouble::Fatal(why) | Trouble::Failed(why) => why,
            Trouble::TooLarge => return Some(Turn::Busy),
        };
        let line = format!("{}: {why}\n", self.variables.arguments.first().map_or("sh", String::as_str));
        self.variables.status = if let Trouble::Failed(_) = trouble { 1 } else { 2 };
        if let Trouble::NotSimulated(why) = trouble {
            self.variables.inside.gap.replace(Some(why));
            self.has_refused = true;
            self.write(&Sink::Errors, &line, files);
            return None;
        }
        self.write(&self.descriptors.errors.clone(), &line, files);
        if matches!(trouble, Trouble::Fatal(_)) && !self.is_interactive() { self.end(2) } else { None }
    }

    pub(super) fn enter(&mut self, steps: &Rc<Vec<Step>>, after: After) -> Result<(), Trouble> {
        if self.frames.len() >= DEEPEST {
            for frame in self.frames.iter_mut() {
                frame.at = usize::MAX;
            }
            return Err(Trouble::NotSimulated(format!("more than {DEEPEST} levels of calls are not simulated")));
        }
        let outer = self.frame();
        let is_unchecked =
            !matches!(outer.steps.get(outer.at), Some(Step::Check)) && !matches!(after, After::Rejoins(_));
        let is_tested = outer.is_tested || is_unchecked;
        self.frames.push(Frame { is_tested, ..Frame::new(Rc::clone(steps), after) });
        Ok(())
    }

    /// Begins steps whose changes to the shell don't last. The parts of a pipeline run one after
    /// the other.
    fn part(&mut self, steps: &Rc<Vec<Step>>, purpose: Purpose) -> Result<(), Trouble> {
        let (input, piped) = std::mem::take(&mut self.piped);
        self.variables.charge_copy();
        let output = Rc::default();
        let outer = Outer {
            purpose,
            variables: self.variables.clone(),
            descriptors: self.descriptors.clone(),
            traps: self.traps.clone(),
            output: Rc::clone(&output),
            piped,
            took: Duration::ZERO,
        };
        self.enter(steps, After::Rejoins(Box::new(outer)))?;
        self.variables.is_strict &= !matches!(purpose, Purpose::Value(_));
        match purpose {
            Purpose::Value(_) | Purpose::Producer => self.descriptors.output = Sink::Text(output),
            Purpose::Consumer => self.descriptors.input = Streams::of(&input, &self.variables.inside.meter)?,
        }
        Ok(())
    }

    fn leave_frame(&mut self) -> Option<Turn> {
        match self.frames.pop()?.after {
            After::Nothing => {}
            After::Restores(status) => self.variables.status = status,
            After::Ends(status) => return Some(Turn::Ends(status)),
            After::Returns(caller) => {
                self.variables.arguments = caller.arguments;
                self.descriptors = caller.descriptors;
                for (name, value) in caller.hidden.into_iter().rev() {
                    self.variables.named.remove(&name);
                    self.variables.named.extend(value.map(|value| (name, value)));
                }
            }
            After::Rejoins(outer) => {
                let status = std::mem::replace(&mut self.variables, outer.variables).status;
                self.descriptors = outer.descriptors;
                self.traps = outer.traps;
                match outer.purpose {
                    Purpose::Value(place) => {
                        self.variables.outputs.insert(place, outer.output.take().trim_end_matches('\n').to_owned());
                        self.substituted = status;
                    }
                    Purpose::Producer => self.piped = (outer.output.take(), status),
                    Purpose::Consumer => {
                        self.variables.status =
                            if status == 0 && self.variables.has_pipefail { outer.piped } else { status }
                    }
                }
            }
        }
        None
    }

    /// Ends the innermost frame of a kind, with all above it. Returns whether there is one.
    pub(super) fn unwind(&mut self, is_it: fn(&After) -> bool) -> bool {
        let Some(place) = self.frames.iter().rposition(|frame| is_it(&frame.after)) else { return false };
        self.frames.truncate(place + 1);
        self.frame().at = usize::MAX;
        true
    }

    /// Ends the steps that run apart, or else the shell, after its trap for `EXIT`.
    pub(super) fn end(&mut self, status: i32) -> Option<Turn> {
        self.variables.status = status;
        if self.unwind(|after| matches!(after, After::Rejoins(_))) {
            return None;
        }
        let Some(Trap::Run { steps, .. }) = self.traps.remove(&0) else { return Some(Turn::Ends(status)) };
        self.frames = vec![Frame::new(steps, After::Ends(status))];
        Some(Turn::Busy)
    }

    /// A copy of the shell that runs these steps. It has no traps, except for ignored signals.
    fn fork(&mut self, steps: &Rc<Vec<Step>>, background: bool) -> Turn {
        self.changes += 1;
        self.variables.charge_copy();
        let mut shell = Shell::with_steps(Rc::clone(steps), self.variables.clone());
        shell.descriptors = self.descriptors.clone();
        shell.functions = self.functions.clone();
        shell.traps = self.traps.clone();
        shell.traps.retain(|_, trap| matches!(trap, Trap::Ignore));
        shell.frame().is_tested = self.frame().is_tested;
        Turn::Shell { shell: Box::new(shell), background }
    }
}
