//! The states that a page tells apart. Each has a word, a colour and a shape.

use serde::{Serialize, Serializer};

/// Decides the colour. The gravest comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Tone {
    #[default]
    Plain,
    Good,
    Busy,
    Warn,
    Bad,
    Fault,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Shape {
    Dot,
    Ring,
    Half,
    Triangle,
    Diamond,
    Square,
    Cross,
    Bar,
    Check,
    Star,
    Bolt,
    Pause,
    Hourglass,
    Down,
    Play,
}

#[derive(Serialize)]
pub struct Style {
    pub label: &'static str,
    pub tone: Tone,
    pub shape: Shape,
}

macro_rules! looks {
    ($($Look:ident $label:literal $Tone:ident $Shape:ident;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Look {
            $($Look,)*
        }

        impl Look {
            pub(super) fn styles() -> Vec<Style> {
                vec![$(Look::$Look.style(),)*]
            }

            pub fn style(self) -> Style {
                match self {
                    $(Look::$Look => Style { label: $label, tone: Tone::$Tone, shape: Shape::$Shape },)*
                }
            }
        }
    };
}

// The scripts know that number 0 is not drawn.
looks! {
    Absent         "absent"            Plain  Ring;
    Ready          "Ready"             Good   Dot;
    Pending        "Pending"           Busy   Ring;
    Starting       "Starting"          Busy   Half;
    Unschedulable  "Unschedulable"     Warn   Hourglass;
    NotReady       "NotReady"          Bad    Triangle;
    NoImage        "Pull fails"        Bad    Down;
    Crashing       "Crashing"          Bad    Diamond;
    Terminating    "Terminating"       Plain  Bar;
    Completed      "Completed"         Plain  Check;
    Failed         "Failed"            Bad    Square;
    NotYetReady    "NotReady yet"      Busy   Half;
    Cordoned       "Cordoned"          Warn   Pause;
    Protected      "Eviction refused"  Warn   Pause;

    Running        "running"           Good   Dot;
    Leader         "leader"            Busy   Star;
    Follower       "follower"          Good   Dot;
    Candidate      "candidate"         Busy   Half;
    Removed        "removed"           Plain  Bar;
    Idle           "created or paused" Busy   Pause;
    NotServing     "not ready"         Warn   Triangle;
    Restarting     "restarting"        Bad    Diamond;
    Down           "down"              Bad    Cross;

    Dead           "not running"       Fault  Cross;
    Fault          "fault"             Fault  Bolt;
    Step           "under way"         Busy   Play;
    Harm           "harm"              Bad    Triangle;
    Dip            "dip"               Warn   Diamond;
}

impl Serialize for Look {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u8(*self as u8)
    }
}
