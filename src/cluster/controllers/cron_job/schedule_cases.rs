//! Runs the cases of robfig/cron.

use clustersim_base::time::unix_nanos;
use clustersim_objects::schedule::{Field, Schedule, Zone};
use clustersim_test_support::upstream_cases::expect;
use serde_json::{Value, json};

fn at(text: &Value) -> i64 {
    (unix_nanos(text.as_str().expect("a time")).expect("RFC 3339") / 1_000_000_000) as i64
}

fn schedule(case: &Value) -> Result<Schedule, String> {
    let zone = match (case["timeZone"].as_str(), case["utcOffset"].as_str()) {
        (Some(name), _) => Zone::named(name).expect("a known time zone"),
        (None, Some("+05:30")) => Zone::named("Asia/Kolkata").expect("a known time zone"),
        (None, other) => {
            assert_eq!(other, None, "the cases have only one offset");
            Zone::UTC
        }
    };
    Schedule::parse(case["schedule"].as_str().expect("a schedule"), zone)
}

pub fn matches(case: &Value) -> Result<(), String> {
    let at = at(&case["at"]);
    expect("a match", schedule(case)?.next_unix(at - 1) == Some(at), case["want"]["matches"].clone())
}

pub fn next(case: &Value) -> Result<(), String> {
    let next = schedule(case)?.next_unix(at(&case["after"]));
    let want = &case["want"]["next"];
    expect("the next time", next, if want.is_null() { Value::Null } else { json!(at(want)) })
}

pub fn parse(case: &Value) -> Result<(), String> {
    expect("valid", schedule(case).is_ok(), case["want"]["valid"].clone())
}

pub fn field(case: &Value) -> Result<(), String> {
    let bound = |name: &str| case[name].as_u64().expect("a number");
    let field = Field::parse(case["expr"].as_str().expect("a field"), bound("min"), bound("max"), &[]);
    let values = field.map(|field| (0..64).filter(|value| field.has(*value)).collect::<Vec<i64>>());
    match case["want"].get("values") {
        Some(want) => expect("the values", values?, want.clone()),
        None => expect("valid", values.is_ok(), false),
    }
}
