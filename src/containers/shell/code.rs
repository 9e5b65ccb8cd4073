//! Scripts as lists of steps. A shell can stop between any two of them, to wait or to run a trap.

use std::rc::Rc;

use super::syntax::{Condition, Node, Part, Redirection, Simple, Test, Word};

/// A step of a script. Places are indices into the list.
#[derive(Clone, Debug)]
pub enum Step {
    Simple(Simple),
    /// With `set -e`, ends the shell if the last command failed.
    Check,
    Jump(usize),
    /// Jumps if the last exit code was 0 (`success`), or if it was not.
    JumpIf {
        success: bool,
        to: usize,
    },
    /// Jumps to `to` if a test of `[[ ... ]]` has this result, and to `end` after an error.
    Branch {
        test: Test,
        result: bool,
        to: usize,
        end: usize,
    },
    /// Turns 0 into 1 and everything else into 0.
    Not,
    /// Sets the exit code to 0.
    Succeed,
    Background(Rc<Vec<Step>>),
    Subshell(Rc<Vec<Step>>),
    /// Runs steps as a subshell would, but in this process.
    Apart(Rc<Vec<Step>>, Purpose),
    /// Redirects the steps up to a `Restore`, or jumps behind that if it fails.
    Redirect {
        redirections: Vec<Redirection>,
        end: usize,
    },
    Restore,
    /// Jumps to the first branch of a `case` that matches.
    Choose {
        word: Word,
        branches: Vec<(Vec<Word>, usize)>,
    },
    Define(String, Rc<Vec<Step>>),
    /// Notes the exit code of a loop's body, which `Forget` makes that of the loop.
    Round,
    /// Expands the words of a `for` and remembers them.
    Items(Vec<Word>),
    /// Takes the next word, or jumps if there is none.
    Next {
        variable: String,
        end: usize,
    },
    /// Leaves the innermost loop.
    Forget,
}

/// Why steps run apart.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Purpose {
    /// Their output is the value of the `$(...)` at this place.
    Value(usize),
    /// They stand before a pipe.
    Producer,
    /// They stand after one.
    Consumer,
}

pub fn compile(node: &Node) -> Rc<Vec<Step>> {
    let mut writer = Writer::default();
    writer.node(node);
    Rc::new(writer.steps)
}

#[derive(Default)]
struct Writer {
    steps: Vec<Step>,
    loops: Vec<Loop>,
    /// What a `break` has to undo: a step for each open loop and redirection.
    exits: Vec<Step>,
    /// The exit code of what is being written is tested, so that `set -e` does not apply.
    is_tested: bool,
}

/// A loop that is being written: where `continue` goes, and the `break`s that need its end.
struct Loop {
    start: usize,
    breaks: Vec<usize>,
    /// The number of `exits` in its body.
    depth: usize,
}

impl Writer {
    fn node(&mut self, node: &Node) {
        match node {
            Node::Simple(simple) => self.simple(simple),
            Node::Condition(condition) => self.condition(condition),
            Node::Sequence(nodes) => nodes.iter().for_each(|node| self.node(node)),
            Node::And(left, right) => self.either(left, right, false),
            Node::Or(left, right) => self.either(left, right, true),
            Node::Not(inner) => {
                self.tested(inner);
                self.steps.push(Step::Not);
            }
            Node::Background(inner) => self.steps.push(Step::Background(compile(inner))),
            Node::Subshell(inner) => self.checked(Step::Subshell(self.inner(inner))),
            Node::Pipe(left, right) => {
                self.steps.push(Step::Apart(self.inner(left), Purpose::Producer));
                self.checked(Step::Apart(self.inner(right), Purpose::Consumer));
            }
            Node::Case { word, branches } => self.case(word, branches),
            Node::Function { name, body } => self.steps.push(Step::Define(name.clone(), compile(body))),
            Node::Redirected(inner, redirections) => {
                for redirection in redirections.iter() {
                    self.substitutions(&redirection.word);
                }
                let start = self.hole();
                self.exits.push(Step::Restore);
                self.node(inner);
                self.steps.extend(self.exits.pop());
                self.steps[start] = Step::Redirect { redirections: redirections.clone(), end: self.steps.len() };
            }
            Node::If { condition, then, otherwise } => {
                self.tested(condition);
                let skip = self.hole();
                self.node(then);
                let end = self.hole();
                self.steps[skip] = Step::JumpIf { success: false, to: self.steps.len() };
                match otherwise {
                    Some(node) => self.node(node),
                    None => self.steps.push(Step::Succeed),
                }
                self.steps[end] = Step::Jump(self.steps.len());
            }
            Node::Loop { condition, until, body } => {
                self.steps.push(Step::Items(Vec::new()));
                let start = self.steps.len();
                self.tested(condition);
                let leave = self.hole();
                self.body(body, start);
                self.steps[leave] = Step::JumpIf { success: *until, to: self.steps.len() };
                self.steps.push(Step::Forget);
            }
            Node::For { variable, words, body } => {
                for word in words.iter() {
                    self.substitutions(word);
                }
                self.steps.push(Step::Items(words.clone()));
                let start = self.hole();
                self.body(body, start);
                self.steps[start] = Step::Next { variable: variable.clone(), end: self.steps.len() };
                self.steps.push(Step::Forget);
            }
        }
    }

    /// Sets the exit code only after the last test, since each test may read `$?`.
    fn condition(&mut self, condition: &Condition) {
        let start = self.steps.len();
        let failures = self.branches(condition, false);
        self.steps.push(Step::Succeed);
        let skip = self.hole();
        self.land(failures);
        self.steps.extend([Step::Succeed, Step::Not]);
        let after = self.steps.len();
        self.steps[skip] = Step::JumpIf { success: true, to: after };
        for step in &mut self.steps[start..] {
            if let Step::Branch { end, .. } = step {
                *end = after;
            }
        }
        if !self.is_tested {
            self.steps.push(Step::Check);
        }
    }

    /// Writes steps that jump if a condition has this result. Returns their places, for `land`.
    fn branches(&mut self, condition: &Condition, result: bool) -> Vec<usize> {
        match condition {
            Condition::Test(test) => {
                self.substitutions(&test.subject);
                self.substitutions(&test.other);
                self.steps.push(Step::Branch { test: test.clone(), result, to: 0, end: 0 });
                vec![self.steps.len() - 1]
            }
            Condition::Not(inner) => self.branches(inner, !result),
            Condition::And(left, right) | Condition::Or(left, right) => {
                let deciding_result = matches!(condition, Condition::Or(..));
                let early = self.branches(left, deciding_result);
                let mut places = self.branches(right, result);
                if deciding_result == result {
                    places.extend(early);
                } else {
                    self.land(early);
                }
                places
            }
        }
    }

    /// Makes the next step the target of these branches.
    fn land(&mut self, branches: Vec<usize>) {
        let next = self.steps.len();
        for place in branches {
            if let Step::Branch { to, .. } = &mut self.steps[place] {
                *to = next;
            }
        }
    }

    fn tested(&mut self, node: &Node) {
        let before = std::mem::replace(&mut self.is_tested, true);
        self.node(node);
        self.is_tested = before;
    }

    fn checked(&mut self, step: Step) {
        self.steps.push(step);
        self.steps.extend((!self.is_tested).then_some(Step::Check));
    }

    /// Writes a body that goes back to `start`. Its `break`s go to the step after it.
    fn body(&mut self, body: &Node, start: usize) {
        self.exits.push(Step::Forget);
        self.loops.push(Loop { start, breaks: Vec::new(), depth: self.exits.len() });
        self.node(body);
        self.exits.pop();
        self.steps.push(Step::Round);
        self.steps.push(Step::Jump(start));
        let ended = self.loops.pop().expect("the loop was pushed above");
        for place in ended.breaks {
            self.steps[place] = Step::Jump(self.steps.len());
        }
    }

    /// Adds a step whose target is not known yet.
    fn hole(&mut self) -> usize {
        self.steps.push(Step::Succeed);
        self.steps.len() - 1
    }

    /// Runs `right` only if the exit code of `left` asks for it.
    fn either(&mut self, left: &Node, right: &Node, skip_after: bool) {
        self.tested(left);
        let skip = self.hole();
        self.node(right);
        self.steps[skip] = Step::JumpIf { success: skip_after, to: self.steps.len() };
    }

    /// The steps of a subshell.
    fn inner(&self, node: &Node) -> Rc<Vec<Step>> {
        let mut writer = Writer { is_tested: self.is_tested, ..Writer::default() };
        writer.node(node);
        Rc::new(writer.steps)
    }

    /// Runs each `$(...)` of a word before the step that expands it, so that it can wait.
    fn substitutions(&mut self, word: &Word) {
        for part in word {
            match part {
                Part::Output { script, place, .. } => {
                    self.steps.push(Step::Apart(compile(script), Purpose::Value(*place)))
                }
                Part::Parameter { change: Some((_, inner)), .. } | Part::Sum(inner) => self.substitutions(inner),
                Part::Parameter { .. } | Part::Text(_) | Part::Wildcard(_) => {}
            }
        }
    }

    fn case(&mut self, word: &Word, written: &[(Vec<Word>, Node)]) {
        self.substitutions(word);
        for pattern in written.iter().flat_map(|(patterns, _)| patterns) {
            self.substitutions(pattern);
        }
        let choice = self.hole();
        let mut ends = vec![self.hole()];
        let mut branches = Vec::new();
        for (patterns, body) in written {
            branches.push((patterns.clone(), self.steps.len()));
            self.node(body);
            ends.push(self.hole());
        }
        self.steps[choice] = Step::Choose { word: word.clone(), branches };
        for end in ends {
            self.steps[end] = Step::Jump(self.steps.len());
        }
    }

    fn simple(&mut self, simple: &Simple) {
        let plain = |place: usize| {
            if let Some([Part::Text(text)]) = simple.words.get(place).map(Vec::as_slice) { text.as_str() } else { "" }
        };
        if matches!(plain(0), "break" | "continue") && !self.loops.is_empty() {
            let around = self.loops.len().saturating_sub(plain(1).parse().unwrap_or(1).max(1));
            self.steps.extend(self.exits[self.loops[around].depth..].iter().rev().cloned());
            self.loops[around].breaks.extend((plain(0) == "break").then_some(self.steps.len() + 2));
            return self.steps.extend([Step::Succeed, Step::Round, Step::Jump(self.loops[around].start)]);
        }
        let values = simple.assignments.iter().map(|(_, word)| word);
        for word in values.chain(&simple.words).chain(simple.redirections.iter().map(|redirection| &redirection.word)) {
            self.substitutions(word);
        }
        self.checked(Step::Simple(simple.clone()));
    }
}
