//! The options of requests, and their validation (apimachinery `meta/v1/validation`,
//! `meta/internalversion/validation`).

use clustersim_base::Name;
use clustersim_objects::validation::{Flaw, Violation, Violations};
use clustersim_protocol::wire::submission::FieldValidation;
use serde_json::Value;

use super::decode;
use crate::http::{Failure, Query, Request};
use crate::page::MANAGER;

/// The longest name of a field manager, in bytes.
const MAX_MANAGER: usize = 128;

fn check_dry_run(values: &[&str], causes: &mut Vec<Violation>) {
    if values.iter().any(|value| *value != "All") {
        causes.unsupported("dryRun", values, &["All"]);
    }
}

/// The request that a [`WriteOptions`] belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Write {
    Create,
    Update,
    Patch,
    Apply,
}

#[derive(Clone)]
pub struct WriteOptions {
    pub manager: Name,
    pub is_dry_run: bool,
    pub validation: FieldValidation,
}

impl WriteOptions {
    pub fn of(request: &Request, write: Write) -> Result<WriteOptions, Failure> {
        let (query, mut causes) = (&request.query, Vec::new());
        let (manager, dry_run) = (query.text("fieldManager"), query.all("dryRun"));
        if write == Write::Apply && manager.is_empty() {
            causes.required("fieldManager", "is required for apply patch");
        }
        if write == Write::Patch && query.get("force").is_some() {
            causes.forbidden("force", "may not be specified for non-apply patch");
        }
        if manager.len() > MAX_MANAGER {
            causes.add(Flaw::TooLong, "fieldManager", format!("may not be more than {MAX_MANAGER} bytes"));
        } else if let Some((at, letter)) = manager.char_indices().find(|(_, letter)| letter.is_control()) {
            let why = format!("invalid character U+{:04X} (at position {at})", u32::from(letter));
            causes.invalid("fieldManager", manager, &why);
        }
        check_dry_run(&dry_run, &mut causes);
        let validation = match query.text("fieldValidation") {
            "Ignore" => FieldValidation::Ignore,
            "Strict" => FieldValidation::Strict,
            "" | "Warn" => FieldValidation::Warn,
            other => {
                causes.unsupported("fieldValidation", other, &["", "Ignore", "Strict", "Warn"]);
                FieldValidation::Warn
            }
        };
        let kind = match write {
            Write::Create => "CreateOptions",
            Write::Update => "UpdateOptions",
            Write::Patch | Write::Apply => "PatchOptions",
        };
        Failure::unless_valid("meta.k8s.io", kind, causes)?;
        let manager = if manager.is_empty() { product(request) } else { manager.into() };
        Ok(WriteOptions { manager, is_dry_run: !dry_run.is_empty(), validation })
    }

    /// The options of a delete, and its `DeleteOptions`. As upstream, the query counts only if
    /// there is no body.
    pub fn of_delete(request: &Request) -> Result<(WriteOptions, Value), Failure> {
        let options = if request.body.is_empty() {
            delete_options(&request.query)?
        } else {
            decode::object(request, "v1", "DeleteOptions", true)?.document
        };
        if options["kind"].as_str().is_some_and(|kind| !kind.is_empty() && kind != "DeleteOptions") {
            return Err(Failure::bad_request("decoded object cannot be converted to DeleteOptions"));
        }
        let dry_run: Option<Vec<&str>> = match &options["dryRun"] {
            Value::Null => Some(Vec::new()),
            values => values.as_array().and_then(|values| values.iter().map(Value::as_str).collect()),
        };
        let dry_run = dry_run.ok_or_else(|| Failure::bad_request("dryRun must be a list of strings"))?;
        let mut causes = Vec::new();
        check_dry_run(&dry_run, &mut causes);
        Failure::unless_valid("meta.k8s.io", "DeleteOptions", causes)?;
        let is_dry_run = !dry_run.is_empty();
        // A browser sends its own `User-Agent` for the live page.
        let manager = if request.query.text("fieldManager") == MANAGER { Name::new(MANAGER) } else { product(request) };
        Ok((WriteOptions { manager, is_dry_run, validation: FieldValidation::Ignore }, options))
    }
}

/// The name of the client in its `User-Agent`, without the version.
fn product(request: &Request) -> Name {
    let product = request.header("user-agent").split('/').next().unwrap_or_default();
    Name::new(&product.chars().filter(|letter| !letter.is_control()).take(MAX_MANAGER).collect::<String>())
}

fn delete_options(query: &Query) -> Result<Value, Failure> {
    let mut options = Value::Object(serde_json::Map::new());
    if let Some(seconds) = number(query, "gracePeriodSeconds")? {
        options["gracePeriodSeconds"] = seconds.into();
    }
    if let Some(orphans) = query.switch("orphanDependents") {
        options["orphanDependents"] = orphans.into();
    }
    if let Some(policy) = query.get("propagationPolicy") {
        options["propagationPolicy"] = policy.into();
    }
    if query.get("dryRun").is_some() {
        options["dryRun"] = query.all("dryRun").into();
    }
    for name in ["uid", "resourceVersion"] {
        if let Some(value) = query.get(name) {
            options["preconditions"][name] = value.into();
        }
    }
    Ok(options)
}

/// The options of a list, a watch or the deletion of a collection, except for the selectors.
pub struct ListOptions<'a> {
    /// `None` asks for the newest version, and 0 for any.
    pub version: Option<u64>,
    pub is_exact: bool,
    pub limit: Option<usize>,
    /// The parameter `continue`, or an empty text.
    pub token: &'a str,
    pub timeout_seconds: Option<u64>,
    pub sends_initial_events: bool,
}

impl ListOptions<'_> {
    pub fn of(query: &Query, is_watch: bool) -> Result<ListOptions<'_>, Failure> {
        const MATCH: &str = "resourceVersionMatch";
        let positive = |name| number(query, name).map(|it| it.filter(|it| *it > 0).map(i64::unsigned_abs));
        let (limit, timeout_seconds) = (positive("limit")?.map(|it| it as usize), positive("timeoutSeconds")?);
        let (text, rule, token) = (query.text("resourceVersion"), query.text(MATCH), query.text("continue"));
        let initial = query.switch("sendInitialEvents");

        let mut causes = Vec::new();
        let mut forbid_if =
            |is_wrong: bool, why: &str| causes.extend(is_wrong.then(|| Violation::new(Flaw::Forbidden, MATCH, why)));
        let has_rule = !rule.is_empty();
        if is_watch {
            let why = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
            forbid_if(initial.is_some() && rule != "NotOlderThan", why);
            let why = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
            forbid_if(has_rule && initial.is_none(), why);
        } else {
            let why = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            forbid_if(has_rule && text.is_empty(), why);
            let why = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            forbid_if(rule == "Exact" && text == "0", why);
        }
        forbid_if(has_rule && !token.is_empty(), "resourceVersionMatch is forbidden when continue is provided");
        let rules: &[&str] = if is_watch { &["NotOlderThan"] } else { &["Exact", "NotOlderThan", ""] };
        if has_rule && !rules.contains(&rule) {
            causes.unsupported(MATCH, rule, rules);
        }
        let why = "sendInitialEvents is forbidden for list";
        if initial.is_some() && !is_watch {
            causes.forbidden("sendInitialEvents", why);
        }
        Failure::unless_valid("meta.k8s.io", "ListOptions", causes)?;

        let version = version(query).map_err(|failure| match is_watch {
            true => failure,
            false => Failure::bad_request(format!("invalid resource version: {}", failure.message)),
        })?;
        let is_any = version.is_none_or(|version| version == 0);
        // Before `resourceVersionMatch` existed, a limit made the version exact. It still does.
        let is_exact = rule == "Exact" || !has_rule && !is_any && limit.is_some();
        let sends_initial_events = initial.unwrap_or(is_any);
        Ok(ListOptions { version, is_exact, limit, token, timeout_seconds, sends_initial_events })
    }
}

/// The parameter `resourceVersion`. A real server reports a malformed one as its own error.
pub fn version(query: &Query) -> Result<Option<u64>, Failure> {
    let text = query.text("resourceVersion");
    let malformed = |_| {
        let why = format!("strconv.ParseUint: parsing {text:?}: invalid syntax");
        Failure::new(500, "", format!("resourceVersion: Invalid value: {text:?}: {why}"))
    };
    (!text.is_empty()).then(|| text.parse().map_err(malformed)).transpose()
}

fn number(query: &Query, name: &str) -> Result<Option<i64>, Failure> {
    let malformed = |text| Failure::bad_request(format!("strconv.ParseInt: parsing {text:?}: invalid syntax"));
    query.get(name).map(|text| text.parse().map_err(|_| malformed(text))).transpose()
}
