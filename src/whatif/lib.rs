//! Answers "what does this change do to my cluster?": simulates the same seeds with and without the
//! change, and judges the difference.
//!
//! A question takes this way:
//!
//! 1. [`change`] turns the cluster and the changes into an `Experiment`: one plan in which the
//!    changes are steps and faults without a time.
//! 2. `run` simulates each seed twice. It begins each change when the cluster is steady, follows
//!    its effects through the causes of facts, and passes both records to the analysis.
//! 3. [`judge`] finds what is wrong: by rules about the objects before and after, and from the
//!    difference of the two analyses. It then merges these findings.
//! 4. [`mod@answer`] joins the findings of all seeds into a verdict, and [`advice`] tries their
//!    remedies in further trials. [`each`] asks many questions, and ranks the answers.
//!    [`check_up`] joins several surveys, and tries their fixes. [`savings`] tries measures that
//!    lower the cost.
//! 5. [`output`] prints the result.
//!
//! Invariants:
//!
//! - Both runs of a seed are equal until the first change begins.
//! - The run without the changes can only excuse harm. If it is cut short, no harm is missed.
//! - "No harm found" requires that each changed field is simulated or can't affect a pod. Anything
//!   else is an unknown or a named [`Assumption`], which the inputs must not contradict.
//! - A finding that is [accepted](accept) hides no other finding.
//! - The judges of a trial begin no further trials.
//! - An answer does not depend on the number of threads.
//!
//! Left out: what programs, custom controllers and webhooks decide. They are reported as unknown.

pub mod accept;
pub mod advice;
pub mod answer;
mod assumption;
pub mod change;
pub mod check_up;
mod coverage;
pub mod each;
pub mod judge;
pub mod output;
pub mod progress;
pub mod room;
mod run;
pub mod savings;
mod state;

pub use assumption::Assumption;
pub use run::{NoAnswer, answer, measure_cause, record};
