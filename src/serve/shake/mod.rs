//! `sim shake`: finds the bugs of an outside controller, by faults of the kind `client`.
//!
//! A *trial* is one served run with the controller, in a process of its own (`worker`). `trial`
//! plays its *stages*, which `script` makes of the scenario: a stage ends when the cluster and the
//! controller are at rest. `state` follows the objects meanwhile.
//!
//! `search` orders trials from the `pool`. Undisturbed ones give the `reference`, and the `faults`
//! to try. A disturbed one ends with the first `difference` from the reference that lasts.
//! `random` compares the values that differ in each run, and `gap` allows for missed steps.
//! `settings` compares what containers run with, and `drift` changes the controller's objects.
//! `confirm` repeats and reduces the differences, and `report` words the result.
//!
//! `undisturbed` shows the first run, and finds the reasons to doubt it, partly in its `log`.

mod confirm;
mod controller;
mod difference;
mod drift;
mod faults;
mod gap;
mod log;
mod network;
mod pattern;
mod pool;
mod random;
mod reference;
mod report;
mod script;
mod search;
mod settings;
mod state;
mod trial;
mod uids;
mod undisturbed;
mod worker;

pub use pattern::FaultPattern;
pub use pool::{Pool, Settings, Stop};
pub use report::{Report, Verdict, output_files};
pub use script::Script;
pub use search::{News, shake};
pub use state::Ignored;
pub use worker::{Setback, work};
