//! The released library: the items that the manual promises, and every type that their
//! public fields lead to. The compiler does all checks, so there is nothing to run. These modules
//! don't compile if a path, field, variant or method is gone, or has another type. New ones are
//! allowed, except for fields of a variant: a pattern may list all of those.
//!
//! The plan is only passed from `load` to `run`. Its own fields are listed, but not their fields.

#![allow(clippy::type_complexity, reason = "the types are written out, so that a change of one is found")]

use std::error::Error;
use std::io::{self, Write};
use std::ops::{Add, Deref, Sub};
use std::path::Path;

use clustersim::base::{Duration, Histogram, Name, Time};
use clustersim::engine::Options;
use clustersim::engine::plan::Plan;
use clustersim::engine::record::{EventObject, EventVersion, Record, UnfinishedStep};
use clustersim::extensions::Extensions;
use clustersim::host::sim::{self, Progress};
use clustersim::objects::{List, Rest, Shared, Text};
use clustersim::report::files::{self, ReportError};
use clustersim::report::{self, Report};
use clustersim::scenario::{self, InputError, Loaded, Source};
use clustersim::wire::history::{Step, Steps};

const _: fn() -> Result<(), Box<dyn Error>> = || {
    let run: clustersim::Run = clustersim::Simulation::load("")?.seed(0_u64).set("").run()?;
    let _: (clustersim::Verdict, Option<f64>, String) = (run.verdict(), run.metric(""), run.summary());
    let _: (&[String], &Record, Result<(), clustersim::Error>) = (run.warnings(), run.record(), run.write(""));
    Ok(())
};

/// Checks that structs have these fields. Raw pointers are compared, since a reference to another
/// type could be coerced.
macro_rules! structs {
    ($($type:ty { $($field:tt: $of:ty),* $(,)? })*) => {
        $(const _: fn(&$type) = |_value| {
            $(let _: *const $of = &raw const _value.$field;)*
        };)*
    };
}

/// Checks that enums have these variants.
macro_rules! enums {
    ($($type:ty { $($variant:ident $({ $($fields:tt)* })? $(($($items:tt)*))?),* $(,)? })*) => {
        $(const _: () = {
            type Enum = $type;
            $(variant!(Enum, $variant $({ $($fields)* })? $(($($items)*))?);)*
        };)*
    };
}

macro_rules! variant {
    ($enum:ident, $variant:ident) => {
        let _: fn() -> $enum = || $enum::$variant;
    };
    ($enum:ident, $variant:ident($($of:ty),*)) => {
        let _: fn($($of),*) -> $enum = $enum::$variant;
    };
    ($enum:ident, $variant:ident { $($field:ident: $of:ty),* $(,)? }) => {
        let _: fn(&$enum) = |value| {
            #[allow(irrefutable_let_patterns, reason = "an enum may have only one variant")]
            if let $enum::$variant { $($field,)* } = value {
                $(let _: *const $of = &raw const *$field;)*
            }
        };
    };
}

/// Checks that both sides name the same type.
macro_rules! aliases {
    ($($alias:ty = $type:ty;)*) => {
        $(const _: fn(*const $alias) -> *const $type = |value| value;)*
    };
}

/// Checks that the types of the second module also have a path in the first.
macro_rules! paths {
    ($($($first:ident)::+ = $($second:ident)::+ { $($name:ident $(<$argument:tt>)?),* $(,)? })*) => {
        $(const _: () = {
            use {clustersim $(::$first)+ as first, clustersim $(::$second)+ as second};
            aliases! { $(first::$name $(<$argument>)? = second::$name $(<$argument>)?;)* }
        };)*
    };
}

/// Checks the types of methods and associated constants.
macro_rules! members {
    ($($type:ty { $($member:ident: $of:ty),* $(,)? })*) => {
        $($(const _: $of = <$type>::$member;)*)*
    };
}

/// Checks that types implement the traits in brackets.
macro_rules! traits {
    ($([$($bounds:tt)*] { $($type:ty),* $(,)? })*) => {
        $(const _: () = {
            const fn implements<T: $($bounds)*>() {}
            $(implements::<$type>();)*
        };)*
    };
}

mod methods;
mod objects;
mod paths;
mod record;
mod reports;
mod scaling;

const _: fn(&str) -> Result<Source, InputError> = scenario::find;
const _: fn(&Source, &[String]) -> Result<Loaded, Vec<InputError>> = scenario::load;
const _: fn() -> Options = Options::default;
const _: fn(Plan, Options, &mut dyn FnMut(Progress)) -> Record = sim::run;
const _: fn(Plan, Options, Extensions, &mut dyn FnMut(Progress)) -> Record = sim::run_with;
const _: fn(Extensions) -> Extensions = |extensions| {
    extensions.filter("Filter", |pod, node| pod.name() != node.name() && pod.label("a") == node.label("a")).score(
        "Score",
        1,
        |pod, node| pod.request("cpu") + node.requested("cpu") + node.allocatable("cpu"),
    )
};
const _: for<'r> fn(&'r Record) -> Report<'r> = |record| Report::new(record);
const _: fn(&Record, &str, &Path, bool) -> Result<(), ReportError> = report::write_all;
const _: fn(&Report, bool) -> String = report::text::summary;
const _: fn(&Path) -> Result<(), ReportError> = files::make_folder;
const _: fn(&Path, &str) -> Result<(), ReportError> = files::remove;
const _: fn(&Path, &str, Box<dyn FnOnce(&Path) -> io::Result<()>>) -> Result<(), ReportError> = files::write_whole;
const _: fn(&Path, Box<dyn FnOnce(&mut dyn Write) -> io::Result<()>>) -> Result<(), ReportError> = files::write_to;

// Methods that return an iterator.
const _: fn(&Record) -> Vec<(&UnfinishedStep, &'static str)> = |record| record.broken_steps().collect();
const _: fn(&Record) -> Vec<(u32, Time)> = |record| record.step_ends().collect();
const _: fn(&EventObject) -> Vec<&EventVersion> = |event| event.versions().collect();
const _: fn(&Histogram) -> Vec<(u16, u64)> = |times| times.buckets().collect();
const _: fn(&Rest) -> Vec<&String> = |rest| rest.keys().collect();

members! {
    Rest { get: for<'a> fn(&'a Rest, &str) -> Option<&'a serde_json::Value> }
}

traits! {
    [Error + Send + Sync] { ReportError, InputError }
    [Send] { Plan, Loaded, Options, Record }
    [Deref<Target = str>] { Name, Text }
    [Deref<Target = [Step]> + FromIterator<Step>] { Steps }
    [Deref<Target = Vec<u8>> + FromIterator<u8>] { List<u8> }
    [Deref<Target = u8>] { Shared<u8> }
    [Add<Duration, Output = Time> + Sub<Output = Duration>] { Time }
    [Add<Output = Duration>] { Duration }
}
