//! Scripts as lists of steps. A shell can stop between any two of them, to wait or to run a trap.

use std::rc::Rc;

use super::syntax::{Node, Part, Simple, Word};

/// A step of a script. Places are indices into the list.
#[derive(Debug)]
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
    /// Turns 0 into 1 and everything else into 0.
    Not,
    /// Sets the exit code to 0.
    Succeed,
    Background(Rc<Vec<Step>>),
    Subshell(Rc<Vec<Step>>),
    /// Makes the output of a command the input of the next steps, or ends that input.
    Feed(Option<Rc<Node>>),
    /// Expands the words of a `for` and remembers them.
    Items(Vec<Word>),
    /// Takes the next word, or jumps if there is none.
    Next {
        variable: String,
        end: usize,
    },
    /// Forgets the words of the innermost `for`.
    Forget,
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
    /// The exit code of what is being written is tested, so that `set -e` does not apply.
    is_tested: bool,
}

/// A loop that is being written: where `continue` goes, and the `break`s that need its end.
struct Loop {
    start: usize,
    breaks: Vec<usize>,
}

impl Writer {
    fn node(&mut self, node: &Node) {
        match node {
            Node::Simple(simple) => self.simple(simple),
            Node::Sequence(nodes) => nodes.iter().for_each(|node| self.node(node)),
            Node::And(left, right) => self.either(left, right, false),
            Node::Or(left, right) => self.either(left, right, true),
            Node::Not(inner) => {
                self.tested(inner);
                self.steps.push(Step::Not);
            }
            Node::Background(inner) => self.steps.push(Step::Background(compile(inner))),
            Node::Subshell(inner) => self.checked(Step::Subshell(compile(inner))),
            Node::Pipe(left, right) => {
                self.steps.push(Step::Feed(Some(left.clone())));
                self.tested(right);
                self.checked(Step::Feed(None));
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
                let start = self.steps.len();
                self.tested(condition);
                let leave = self.hole();
                self.body(body, start);
                self.steps[leave] = Step::JumpIf { success: *until, to: self.steps.len() };
                self.steps.push(Step::Succeed);
            }
            Node::For { variable, words, body } => {
                self.steps.push(Step::Items(words.clone()));
                let start = self.hole();
                self.body(body, start);
                self.steps[start] = Step::Next { variable: variable.clone(), end: self.steps.len() };
                self.steps.push(Step::Forget);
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
        self.loops.push(Loop { start, breaks: Vec::new() });
        self.node(body);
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

    fn simple(&mut self, simple: &Simple) {
        let name = match simple.words.first().map(Vec::as_slice) {
            Some([Part::Text(name)]) => name.as_str(),
            _ => "",
        };
        let place = self.steps.len();
        match (name, self.loops.last_mut()) {
            ("break", Some(around)) => {
                around.breaks.push(place);
                self.hole();
            }
            ("continue", Some(around)) => self.steps.push(Step::Jump(around.start)),
            _ => self.checked(Step::Simple(simple.clone())),
        }
    }
}
