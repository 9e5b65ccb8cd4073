//! What 0.3.0 added to the record: rented machines, node autoscalers, and hindered containers.

use clustersim::base::{Duration, Name, Time};
use clustersim::engine::record::{Ending, HeldObject, Imbalance, Overload, Record, Rental, WaitingPods};
use clustersim::objects::Key;
use clustersim::wire::fact::What;
use clustersim::wire::hindrance::Hindrance;
use clustersim::wire::scaling::{
    Blocker, CapacityType, Need, NoNode, Offering, Owner, Price, Refusal, Removal, Scaling, Stay,
};

structs! {
    Record { rentals: Vec<Rental> }
    Ending { held: Vec<HeldObject> }
    Overload { imbalance: Option<Imbalance> }
    WaitingPods { lost_node: Option<Name>, is_outdated: bool }
    Price { 0: u64 }
    Offering { instance_type: Name, zone: Name, capacity_type: CapacityType }
    Rental {
        node: Name, owner: Option<Owner>, group: Name, offering: Offering, price: Option<Price>,
        ordered: Option<(Time, Need)>, joined: Option<Time>, returned: Option<(Time, Removal)>,
    }
    HeldObject { object: Key, finalizers: Vec<Name> }
    Imbalance { busy: u64, idle: u64, requests_of_idle: u64 }
}

enums! {
    What { Hindered { container: Name, by: Hindrance }, Scaling(Box<Scaling>) }
    CapacityType { OnDemand, Spot }
    Owner { Group(Name), Pool(Name) }
    Scaling {
        Ordered { owner: Option<Owner>, offering: Offering, price: Option<Price>, need: Need },
        Refused { owner: Option<Owner>, offering: Offering, why: Refusal }, NeverJoins,
        Interrupted { notice: Duration }, Removing { why: Removal, pods: u32 }, Returned { why: Removal }, Stays(Stay),
        Evicted { node: Name, why: Removal }, Abandoned { node: Name, why: Removal }, DrainFailed { pod: Key },
        NoNode(Vec<(Option<Owner>, NoNode)>), Awaits { node: Name }, BacksOff { owner: Owner, lasts: Duration },
    }
    Need { Pods { first: Key, count: u32 }, Replaces { nodes: Vec<Name>, why: Removal }, MinimumSize, Step }
    Refusal { NoCapacity, Quota }
    Removal { Empty, Underutilized, Drifted, Expired, Interrupted, NotReady, NeverJoined, Deleted, Step }
    Stay {
        Setting(Name), Utilized { resource: Name, requested: u32, by_daemon_sets: u32, threshold: u32 },
        AtMinimum { size: u32 }, Pod { pod: Key, blocker: Blocker }, NoRoom { pod: Key, reasons: Name },
        NoCheaperNode { pod: Key, price: Price }, NoSpotCapacity, SeveralReplacements { nodes: u32 },
        FewSpotTypes { cheaper: u32, needed: u32 }, SavesTooLittle { score: u32, needed: u32 }, UnknownPrice,
        NodeBudget { allowed: u32 }, Waits { setting: Name, lasts: Duration }, Nominated, NotInitialized, Queued,
        AwaitsReplacement { node: Name }, ClusterUnhealthy, AutoscalerDown(Key),
    }
    Blocker {
        Budget(Key), SeveralBudgets, Annotation(Name), SystemPod, NoController, CustomController(Name),
        LocalStorage(Name), EvictionRefused(Name),
    }
    NoNode {
        Unfit(Name), TooLarge(Option<Name>), Requirement(Name), AtMaximum { size: u32 }, Limit(Name), BackedOff,
        TooNew { age: Duration }, HasRoom(Name), Refused(Refusal), Expendable { cutoff: i64 }, Unhealthy, NoOwner,
        AutoscalerDown(Key),
    }
    Hindrance {
        InvalidImageName { image: Name, error: Name }, ImageNeverPulled { image: Name }, RunsAsRoot,
        MemoryLimitTooLow { limit: Name }, ReadinessGate { gate: Name }, ProbeTimedOut { waiting: u32 }, ProbeRefused,
        CpuLimit { limit_milli: u64, needs: Duration, takes: Duration }, BusyNode { starts: u32 }, DiskFull,
    }
}
