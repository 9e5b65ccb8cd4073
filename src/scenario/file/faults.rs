//! The fields of a fault in a scenario file. The fields of a single kind of fault are in
//! `lower/faults`.

use clustersim_simulator::engine::plan::{self, every_fault};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Distribution;
use crate::lower::faults::Written;
use crate::units::{Probability, Span};

macro_rules! fault {
    ($($field:ident $name:tt $Fault:ident $kind:tt $end:ident $impacts:tt;)*) => {
        /// A fault of exactly one kind. It happens at one instant, or lasts for some time or to the
        /// end of the run. Faults may overlap: a target of several faults recovers when the last
        /// one has ended.
        #[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields)]
        pub struct Fault {
            /// When the fault begins, counted from the start.
            pub at: Span,
            /// How long the fault lasts. Without `for` and `until` it lasts to the end of the run.
            #[serde(rename = "for", default)]
            pub lasts: Option<Span>,
            /// When the fault ends, counted from the start.
            #[serde(default)]
            pub until: Option<Span>,
            /// Repeat the fault at random times between `at` and `until` (default: the end of the
            /// run), instead of once at `at`.
            #[serde(default)]
            pub every: Option<Every>,
            /// Start the fault on each machine at its own random time, at most this long after
            /// `at`. For example, a bad rollout reaches one machine after another.
            #[serde(default)]
            pub spread_over: Option<Span>,
            /// The fault's description in reports. Default: generated from the other fields.
            #[serde(default)]
            pub description: Option<String>,
            $(
                #[schemars(description = <plan::$Fault as Written>::ABOUT)]
                #[serde(rename = $name, default)]
                pub $field: Option<<plan::$Fault as Written>::Form>,
            )*
        }

        impl Fault {
            /// The name of each kind of fault in scenario files, and whether this entry has it. A
            /// valid entry has exactly one.
            pub fn given(&self) -> Vec<(&'static str, bool)> {
                vec![$(($name, self.$field.is_some())),*]
            }
        }

        /// Examples of all faults, for `sim new --help`.
        pub fn fault_examples() -> Vec<&'static str> {
            [$(<plan::$Fault as Written>::EXAMPLES),*].concat()
        }
    };
}

every_fault!(fault);

/// How often a random fault occurs, and how long it lasts. Each machine or named process has its
/// own times, drawn from the run's seed. A fault of links or of the registry hits all its targets
/// together.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Every {
    /// Failure rates based on published figures. A preset sets `mtbf`, `repair` and `each`. Give
    /// exactly one of `preset`, `mtbf` and `up`.
    #[serde(default)]
    pub preset: Option<FaultPreset>,
    /// The mean time from the end of one fault to the next. The times are exponentially
    /// distributed.
    #[serde(default)]
    pub mtbf: Option<Span>,
    /// The distribution of the time from the end of one fault to the beginning of the next.
    #[serde(default)]
    pub up: Option<Distribution>,
    /// How long each fault lasts. Without a preset it must be given, except for faults that happen
    /// at one instant.
    #[serde(default)]
    pub repair: Option<Distribution>,
    /// Which machines fail together. Default: each machine fails on its own, unless the preset sets
    /// another value.
    #[serde(default)]
    pub each: Option<Each>,
    /// The share of the machines that each fault hits, chosen at random each time. Requires that
    /// `each` is rack, zone, region or all. Default 100%.
    #[serde(default)]
    pub share: Option<Probability>,
}

/// Which machines fail together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Each {
    /// Each machine or process fails on its own.
    Machine,
    /// All machines of a rack together.
    Rack,
    /// All machines of a zone together.
    Zone,
    /// All machines of a region together.
    Region,
    /// All machines together, as with a common cause.
    All,
}

/// How often machines crash, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FaultPreset {
    /// A virtual machine in a cloud: once a year, replaced within 60 to 120 s.
    CloudVm,
    /// A zone of a cloud: once in two years, for 2 to 10 hours.
    CloudZone,
    /// A machine in a warehouse-scale data centre: every 180 days, for minutes (90 %), hours (9 %)
    /// or days (1 %).
    Warehouse,
    /// A rack in a warehouse-scale data centre: once in ten years, for 1 to 6 hours.
    WarehouseRack,
    /// For tests: once a day, for 60 to 120 s.
    Stress,
}
