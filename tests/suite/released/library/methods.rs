//! The methods and traits with which a program reads records and reports. Some types, such as
//! `Time` and `Key`, have no public fields.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::sync::Arc;

use clustersim::base::{Cause, Digest, Duration, FactId, Histogram, Index, Name, Revision, Term, Time};
use clustersim::docker::results::HostResults;
use clustersim::engine::Options;
use clustersim::engine::plan::Plan;
use clustersim::engine::record::{
    Checkpoint, Counts, Ending, Entry, EtcdSample, EventObject, EventVersion, FaultInfo, FinalObject, MissedRuns,
    NodeInfo, Overload, Record, Role, Sample, ScenarioInfo, UnfinishedRollout, UnfinishedStep, Verdict, WaitingPods,
};
use clustersim::host::sim::Progress;
use clustersim::models::registry::log::{ImageBuild, ImageLog, ImageRemoval, ImageTransfer};
use clustersim::objects::{Key, Kind, Meta, Object, Phase, Quantity, Rest, Text};
use clustersim::report::{Recovery, Report};
use clustersim::scenario::{InputError, Loaded, Source, Warning};
use clustersim::scheduler::study::{Column, Curve, Placement, Results, Unplaced};
use clustersim::wire::etcd::Value;
use clustersim::wire::fact::{Fact, Subject, What};
use clustersim::wire::history::HistoryEvent;
use clustersim::wire::{Address, InvolvedObject, Member, NodeId, Replica, Server};
use serde::Serialize;
use serde::de::DeserializeOwned;

members! {
    Record {
        fact: fn(&Record, FactId) -> Option<&Entry>, held: fn(&Record) -> bool,
        object: for<'a> fn(&'a Record, &Key) -> Option<&'a Object>, chain: fn(&Record, FactId) -> Vec<&Entry>,
    }
    Verdict { is_named: fn(&Verdict, &str) -> bool, failed: fn(&Verdict) -> bool }
    FaultInfo { end: fn(&FaultInfo, Time) -> Time }
    What { revision: fn(&What) -> Option<Revision>, kind: fn(&What) -> &'static str }
    Report<'static> {
        has_nodes: fn(&Report<'static>) -> bool, has_cluster: fn(&Report<'static>) -> bool,
        docker: fn(&Report<'static>) -> Option<&'static HostResults>,
        study: fn(&Report<'static>) -> Option<&'static Results>, has_clients: fn(&Report<'static>) -> bool,
        is_part: fn(&Report<'static>) -> bool, samples: fn(&Report<'static>) -> &'static [Sample],
        losses: for<'a> fn(&'a Report<'static>) -> Vec<&'a Recovery>,
        new: fn(&'static Record) -> Report<'static>,
    }
    Time {
        ZERO: Time, NEVER: Time, from_nanos: fn(u64) -> Time, from_millis: fn(u64) -> Time, from_secs: fn(u64) -> Time,
        nanos: fn(Time) -> u64, as_secs_f64: fn(Time) -> f64, since: fn(Time, Time) -> Duration,
        to_rfc3339: fn(Time) -> String,
    }
    Duration {
        ZERO: Duration, MAX: Duration, from_nanos: fn(u64) -> Duration, from_micros: fn(u64) -> Duration,
        from_millis: fn(u64) -> Duration, from_secs: fn(u64) -> Duration, from_secs_f64: fn(f64) -> Duration,
        nanos: fn(Duration) -> u64, as_millis: fn(Duration) -> u64, as_secs: fn(Duration) -> u64,
        as_secs_f64: fn(Duration) -> f64, saturating_sub: fn(Duration, Duration) -> Duration,
    }
    Name { new: fn(&str) -> Name, as_str: fn(&Name) -> &str }
    Revision { get: fn(Revision) -> u64 }
    Histogram {
        count: fn(&Histogram) -> u64, nth: fn(&Histogram, u64) -> Option<Duration>, total_nanos: fn(&Histogram) -> u128,
    }
    Cause {
        NONE: Cause, fact: fn(FactId) -> Cause, revision: fn(Revision) -> Cause, as_fact: fn(Cause) -> Option<FactId>,
        as_revision: fn(Cause) -> Option<Revision>, is_none: fn(Cause) -> bool,
    }
    Key {
        new: fn(Kind, &str, &str) -> Key, node: fn(&str) -> Key, pod: fn(&str, &str) -> Key, kind: fn(&Key) -> Kind,
        namespace: fn(&Key) -> &str, name: fn(&Key) -> &str, path: fn(&Key) -> &Arc<str>,
    }
    Object { kind: fn(&Object) -> Kind, meta: fn(&Object) -> &Meta, key: fn(&Object) -> Key }
    Quantity { value: fn(Quantity) -> i64, milli_value: fn(Quantity) -> i64, nano_value: fn(Quantity) -> i64 }
    Text { as_str: fn(&Text) -> &str }
    Rest { is_empty: fn(&Rest) -> bool }
    Value {
        size: fn(&Value) -> u32, as_object: fn(&Value) -> Option<&Arc<Object>>, as_bytes: fn(&Value) -> Option<&[u8]>,
    }
}

traits! {
    [Clone + Debug] { Loaded, Plan }
    [Clone + Debug + Default] { Source }
    [Clone + Debug + Default + Display + Ord + Hash] { Name }
    [Clone + Debug + Default + Eq] { Curve }
    [Clone + Debug + Default + PartialEq] { Record, ScenarioInfo, Ending, ImageLog, ImageTransfer }
    [Clone + Debug + Display + Eq] { InputError, Warning }
    [Clone + Debug + Display + Ord + Hash] { Key, Subject }
    [Clone + Debug + Display + PartialEq] { What }
    [Clone + Debug + Eq] { InvolvedObject }
    [Clone + Debug + Eq + Hash] { Object }
    [Clone + Debug + PartialEq] {
        Entry, HistoryEvent, EventObject, Sample, Verdict, Results, HostResults, UnfinishedStep, FinalObject, NodeInfo,
        FaultInfo, Fact, EventVersion, EtcdSample, Placement, Unplaced, UnfinishedRollout, WaitingPods, MissedRuns,
        Overload, ImageBuild, ImageRemoval,
    }
    [Copy + Debug] { Progress }
    [Copy + Debug + Default] { Options }
    [Copy + Debug + Default + Display + Ord] { Digest }
    [Copy + Debug + Default + Display + Ord + Hash] { Time, FactId, Revision, Duration, Term, Index }
    [Copy + Debug + Default + Eq] { Counts, Column }
    [Copy + Debug + Default + Ord + Hash] { Phase }
    [Copy + Debug + Display + Ord + Hash] { Kind, Address, Member, Server, Replica, NodeId }
    [Copy + Debug + Eq] { Checkpoint, Role }
    [Serialize + DeserializeOwned] {
        Record, Kind, ScenarioInfo, Entry, Time, HistoryEvent, EventObject, Sample, Verdict, Checkpoint, Digest, Counts,
        Name, Results, HostResults, UnfinishedStep, Ending, FinalObject, ImageLog, NodeInfo, FaultInfo, Key, FactId,
        Fact, Revision, Duration, Address, InvolvedObject, EventVersion, EtcdSample, Curve, Placement, Unplaced,
        UnfinishedRollout, WaitingPods, MissedRuns, Overload, ImageTransfer, ImageBuild, ImageRemoval, Subject, What,
        Member, Server, Replica, NodeId, Role, Column, Term, Index, Phase,
    }
}
