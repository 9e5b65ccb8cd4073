//! The options of requests, and their validation (apimachinery `meta/v1/validation`,
//! `meta/internalversion/validation`).

use clustersim_base::Name;
use clustersim_protocol::wire::submission::{FieldValidation, StatusCause};
use serde_json::Value;

use super::decode;
use crate::http::{Failure, Query, Request};

/// The longest name of a field manager, in bytes.
const MAX_MANAGER: usize = 128;

/// The mistakes in a document that is not stored.
#[derive(Default)]
pub struct Causes(Vec<StatusCause>);

impl Causes {
    pub fn add(&mut self, reason: &str, field: &str, message: String) {
        self.0.push(StatusCause { reason: format!("FieldValue{reason}"), message, field: field.to_owned() });
    }

    pub fn invalid(&mut self, field: &str, value: &Value, why: &str) {
        self.add("Invalid", field, format!("Invalid value: {value}: {why}"));
    }

    fn forbid_if(&mut self, is_wrong: bool, field: &str, why: &str) {
        if is_wrong {
            self.add("Forbidden", field, format!("Forbidden: {why}"));
        }
    }

    fn unsupported(&mut self, field: &str, value: Value, supported: &[&str]) {
        let supported = supported.join("\", \"");
        self.add("NotSupported", field, format!("Unsupported value: {value}: supported values: \"{supported}\""));
    }

    fn check_dry_run(&mut self, values: &[&str]) {
        if values.iter().any(|value| *value != "All") {
            self.unsupported("dryRun", values.into(), &["All"]);
        }
    }

    pub fn finish(self, group: &str, kind: &str) -> Result<(), Failure> {
        if self.0.is_empty() { Ok(()) } else { Err(Failure::invalid(group, kind, self.0)) }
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
        let (query, mut causes) = (&request.query, Causes::default());
        let (manager, dry_run) = (query.text("fieldManager"), query.all("dryRun"));
        if write == Write::Apply && manager.is_empty() {
            causes.add("Required", "fieldManager", "Required value: is required for apply patch".to_owned());
        }
        let is_forced = query.get("force").is_some();
        causes.forbid_if(write == Write::Patch && is_forced, "force", "may not be specified for non-apply patch");
        if manager.len() > MAX_MANAGER {
            causes.add("TooLong", "fieldManager", format!("Too long: may not be more than {MAX_MANAGER} bytes"));
        } else if let Some((at, letter)) = manager.char_indices().find(|(_, letter)| letter.is_control()) {
            let why = format!("invalid character U+{:04X} (at position {at})", u32::from(letter));
            causes.invalid("fieldManager", &manager.into(), &why);
        }
        causes.check_dry_run(&dry_run);
        let validation = match query.text("fieldValidation") {
            "Ignore" => FieldValidation::Ignore,
            "Strict" => FieldValidation::Strict,
            "" | "Warn" => FieldValidation::Warn,
            other => {
                causes.unsupported("fieldValidation", other.into(), &["", "Ignore", "Strict", "Warn"]);
                FieldValidation::Warn
            }
        };
        let kind = match write {
            Write::Create => "CreateOptions",
            Write::Update => "UpdateOptions",
            Write::Patch | Write::Apply => "PatchOptions",
        };
        causes.finish("meta.k8s.io", kind)?;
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
        let mut causes = Causes::default();
        causes.check_dry_run(&dry_run);
        causes.finish("meta.k8s.io", "DeleteOptions")?;
        let is_dry_run = !dry_run.is_empty();
        Ok((WriteOptions { manager: product(request), is_dry_run, validation: FieldValidation::Ignore }, options))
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

        let mut causes = Causes::default();
        let mut forbid_if = |is_wrong, why| causes.forbid_if(is_wrong, MATCH, why);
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
            causes.unsupported(MATCH, rule.into(), rules);
        }
        let why = "sendInitialEvents is forbidden for list";
        causes.forbid_if(initial.is_some() && !is_watch, "sendInitialEvents", why);
        causes.finish("meta.k8s.io", "ListOptions")?;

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
