//! The result of a trial, which its process sends to the search.

use std::time::Duration as WallDuration;

use clustersim_base::{Duration, SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

use crate::session::calls::Tally;
use crate::session::troubles::{Point, Refusals, Trace};
use crate::shake::difference::Difference;
use crate::shake::log::LoggedError;
use crate::shake::reference::written_resources;
use crate::shake::settings::Setting;
use crate::shake::state::Item;

/// What one stage has shown.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Played {
    pub at: Duration,
    pub until: Duration,
    /// The descriptions of its steps.
    pub steps: Vec<String>,
    /// The objects at its end. A disturbed run leaves them out.
    pub items: Vec<Item>,
    /// A repeated read is in it once.
    pub trace: Trace,
    /// The virtual time up to the last change.
    pub length: Duration,
    /// The writes after that change, such as those of time stamps.
    pub idle_writes: usize,
    /// The settings of the containers at its end. A disturbed run leaves out these and all further
    /// fields.
    pub settings: Vec<Setting>,
    /// The requests with which kubectl prepares the start of another program.
    pub set_up: SortedSet<Point>,
    /// The requests that have failed since their last success, by method and path.
    pub refused: SortedMap<String, Refusals>,
    /// The most frequent error in the log after the controller's last change.
    pub last_error: Option<LoggedError>,
    /// Whether the controller keeps reading the same objects after that change.
    pub is_retrying: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The run ends with the first stage that has differences.
    pub stages: Vec<Played>,
    pub differences: Vec<Difference>,
    /// The positions of the script's faults that have met their requests.
    pub fired: Vec<usize>,
    /// The status of the controller's last end.
    pub exit: Option<u8>,
    /// The ports on which the controller listens, and those at which webhooks are called.
    pub ports: SortedSet<u16>,
    pub webhook_ports: SortedSet<u16>,
    /// By the title of the webhook.
    pub webhook_calls: SortedMap<String, Tally>,
    /// A sentence for each part of the cluster that a real API server would call, and this one
    /// does not.
    pub left_out: Vec<String>,
    /// The plurals of the custom kinds that should get a status.
    pub with_status: SortedSet<String>,
    /// Whether another client has changed an object of the controller, which ends the run.
    pub has_drifted: bool,
    /// The edited field that even a restart has not restored, as `--ignore` takes it.
    pub unmanaged: Option<String>,
    /// The position of the first stage that a fault has kept the controller from finishing. Its
    /// history then differs from the reference, so the run ends when it has caught up.
    pub gap_from: Option<usize>,
    /// The longest silence before a change by the controller.
    pub longest_pause: WallDuration,
    /// The longest time from a step or a fault to the end of its stage.
    pub longest_wait: WallDuration,
}

impl Outcome {
    /// The resources that the controller has written, such as `pods` and `pods/status`.
    pub fn written(&self) -> SortedSet<String> {
        self.stages.iter().flat_map(|stage| written_resources(&stage.trace)).collect()
    }

    pub fn has_written_status(&self, plural: &str) -> bool {
        self.written().contains(&format!("{plural}/status"))
    }
}
