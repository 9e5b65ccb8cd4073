//! Keeps the steps in their order while the API server is away.
//!
//! A step that has begun is *delayed* once a request of it has failed for a passing reason, or has
//! had no response for a second. No later step sends a request until it has made its change. Those
//! steps are then delayed as well, so they follow one at a time.

use clustersim_base::Time;

use super::POLL;

/// The tasks that have begun and have not made their change, in the order of their beginning.
#[derive(Clone, Default)]
pub(super) struct StepOrder(Vec<OpenStep>);

#[derive(Clone)]
struct OpenStep {
    task: usize,
    /// When it sent the request that has no response yet.
    asked: Option<Time>,
    is_delayed: bool,
    /// Whether it waits for an earlier step.
    is_held: bool,
}

impl StepOrder {
    /// Whether a task may send its next request now. Otherwise [`StepOrder::release`] returns it
    /// later.
    pub fn admits(&mut self, now: Time, task: usize) -> bool {
        let position = self.0.iter().position(|step| step.task == task).unwrap_or(self.0.len());
        if position == self.0.len() {
            self.0.push(OpenStep { task, asked: None, is_delayed: false, is_held: false });
        }
        let mut must_wait = false;
        for earlier in &mut self.0[..position] {
            earlier.is_delayed |= earlier.asked.is_some_and(|asked| now.since(asked) >= POLL);
            must_wait |= earlier.is_delayed;
        }
        let own = &mut self.0[position];
        own.is_held = must_wait;
        own.is_delayed |= must_wait;
        own.asked = if must_wait { None } else { Some(now) };
        !must_wait
    }

    pub fn note_answer(&mut self, task: usize, is_passing_error: bool) {
        if let Some(step) = self.0.iter_mut().find(|step| step.task == task) {
            step.asked = None;
            step.is_delayed |= is_passing_error;
        }
    }

    /// The task has made its change, or has failed.
    pub fn remove(&mut self, task: usize) {
        self.0.retain(|step| step.task != task);
    }

    /// The held task that no longer has to wait, if there is one.
    pub fn release(&mut self) -> Option<usize> {
        let first = self.0.iter_mut().find(|step| step.is_delayed)?;
        std::mem::take(&mut first.is_held).then_some(first.task)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_run_side_by_side_while_the_server_responds() {
        let mut order = StepOrder::default();
        assert!(order.admits(Time::from_secs(1), 0) && order.admits(Time::from_secs(1), 1));
        order.note_answer(0, false);
        order.note_answer(1, false);
        assert!(order.admits(Time::from_secs(9), 2));
        assert_eq!(order.release(), None);
    }

    #[test]
    fn later_steps_follow_a_delayed_one_singly() {
        for has_failed in [true, false] {
            let mut order = StepOrder::default();
            assert!(order.admits(Time::from_secs(1), 7));
            if has_failed {
                order.note_answer(7, true);
            }
            assert!(!order.admits(Time::from_secs(2), 3) && !order.admits(Time::from_secs(3), 5));
            assert_eq!(order.release(), None);
            order.remove(7);
            assert_eq!([order.release(), order.release()], [Some(3), None]);
            assert!(order.admits(Time::from_secs(4), 3));
            order.remove(3);
            assert_eq!(order.release(), Some(5));
        }
    }
}
