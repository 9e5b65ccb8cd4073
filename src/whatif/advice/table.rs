//! Turns the rows of `table.yaml` into changes of a scenario's manifests and settings.
//!
//! Paths are those of `--set`. In addition, `*` stands for all items of a list or map, a last
//! segment `+` appends to a list, and a path that begins with `^` starts at the pod template, or
//! else at the object. In values, `$NAME` and `$NAME.PATH` are replaced ([`Scope::variable`]), and
//! the key `...` inserts the entries of a map. A value with an unknown variable is not tried.

use std::cell::LazyCell;
use std::sync::LazyLock;

use clustersim_base::text::shorten;
use clustersim_base::words::at_most;
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_manifest::{Path, Step, Syntax, parse_path};
use clustersim_objects::print::look::plain;
use clustersim_objects::{Kind, Object, Quantity};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::fix::RowName;
use super::safety::{Condition, Review, is_store_without_claim};
use super::site::{Change, Edit, SCENARIO, Site, edited, varied};
use super::suspects::{Sign, Suspects};
use crate::check_up::Doubt;
use clustersim_analysis::mechanisms::{Mechanism, MechanismKind};
use std::collections::BTreeMap;

/// The most objects that are varied although no chain of causes leads to them.
const MOST_OTHERS: usize = 30;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Group {
    /// Kinds; `pods` for the pod spec of any workload or pod; `any`; or `scenario`.
    of: String,
    /// The default of [`Row::each`].
    #[serde(default)]
    each: String,
    rows: Vec<Row>,
}

/// One way to change an object or the scenario.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Row {
    /// Rows with one name are the same remedy for different objects. The first has its words.
    pub name: Option<String>,
    /// The mechanisms against which every subcommand tries the row. It needs a `name` for that.
    pub answers: Vec<MechanismKind>,
    /// The imperative with which a what-if gives it. It may have `{to}` and `{object}`.
    pub advice: Option<String>,
    /// The advice for an object for which one of the conditions in `safe` does not hold.
    pub otherwise: BTreeMap<Condition, String>,
    /// The words with which a check-up proposes the rows of this name.
    pub title: Option<String>,
    /// What a check-up asks the user, unless the pods are known to stand in for each other.
    pub asks: Doubt,
    /// What must hold for a workload, or the row is never offered for it.
    pub safe: Vec<Condition>,
    /// What must hold in addition for a patch of a check-up.
    #[serde(rename = "safeUnread")]
    safe_unread: Vec<Condition>,
    /// What only the user can confirm. The words for the change begin with "if" and this.
    pub provided: Option<String>,
    /// The row is tried early if the run shows one of these, or if the list is empty. Otherwise it
    /// is tried last, and only if the input sets a field of `vary`.
    when: Vec<Sign>,
    /// The row is never tried if the run shows one of these.
    unless: Vec<Sign>,
    /// The parts that are changed one by one, such as containers. Other paths start there.
    each: Option<String>,
    /// Paths that must have a value, or must have none.
    has: Option<String>,
    lacks: Option<String>,
    /// Paths or variables, each with the values that it may have, or `any`.
    r#if: Map<String, Value>,
    /// The fields that get a value of `to`, each with its default if that can be varied.
    vary: Map<String, Value>,
    /// The values, in the order to try them. `x2` and `+1` are relative, and `null` removes.
    pub to: Vec<Value>,
    /// Further fields with their values.
    with: Map<String, Value>,
    /// A further manifest.
    add: Option<Value>,
    /// The words for the change, with variables in braces. Default: the old and new values.
    say: Option<String>,
    is: Vec<Trait>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Trait {
    /// See [`Change::may_hide`].
    Hiding,
    /// See [`Change::is_last_resort`].
    LastResort,
    /// It may help if it is made to an object that is not harmed, such as a neighbour.
    ForOthers,
    /// All parts of `each` are changed at once.
    Together,
}

static TABLE: LazyLock<Vec<Group>> = LazyLock::new(|| {
    let documents = clustersim_manifest::parse("table.yaml", include_bytes!("table.yaml"), Syntax::Yaml);
    serde_json::from_value(documents.expect("the table is YAML")[0].to_json()).expect("the table has valid rows")
});

/// One setting, with the changes of it in the order to try them.
pub struct Knob {
    pub changes: Vec<Change>,
    /// The higher, the more likely it helps.
    pub rank: i32,
    /// Its row, if that answers a mechanism of the run, and this mechanism.
    pub answers: Option<(RowName, Mechanism)>,
}

/// A part of a manifest or of the scenario that a row is about.
struct Scope<'s> {
    sites: &'s [Site],
    site: usize,
    path: Path,
    own: &'s Value,
    suspects: &'s Suspects,
}

pub(super) fn rows() -> impl Iterator<Item = (&'static Group, &'static Row)> {
    TABLE.iter().flat_map(|group| group.rows.iter().map(move |row| (group, row)))
}

/// The edits of the first row with this name that applies to an object, and is safe for it.
pub(super) fn named(name: RowName, object: &Object, to: &Value, review: Review) -> Vec<Edit> {
    let sites = [Site::new("", object.to_json())];
    let suspects = Suspects::default();
    let mut all = rows().filter(|(_, row)| name.is_of(row) && row.is_safe_for(object, review));
    let change = all.find_map(|(group, row)| row.change(&row.scopes(group, &sites, 0, &suspects), &[0], to));
    change.map(|change| change.edits).unwrap_or_default()
}

/// False if the rows with this name for the kind of an object are all unsafe for it.
pub(super) fn is_safe(name: RowName, object: &Object, review: Review) -> bool {
    let mut all = rows().filter(|(group, row)| name.is_of(row) && group.is_for(object)).peekable();
    all.peek().is_none() || all.any(|(_, row)| row.is_safe_for(object, review))
}

/// The settings that may help, the most promising first.
pub fn knobs(sites: &[Site], suspects: &Suspects) -> Vec<Knob> {
    let mut objects: SortedMap<(&str, &str, &str), Vec<usize>> = SortedMap::new();
    for (number, site) in sites.iter().enumerate() {
        objects.entry((site.kind.as_str(), site.namespace.as_str(), site.name.as_str())).or_default().push(number);
    }
    let (mut knobs, mut guesses, mut others) = (Vec::new(), Vec::new(), 0);
    for versions in objects.values() {
        let closeness = suspects.closeness(&sites[versions[0]]);
        others += usize::from(closeness == 0 && sites[versions[0]].template().is_some());
        // A step's patch is no whole object.
        let wholes = LazyCell::new(|| {
            let wholes = versions.iter().map(|site| &sites[*site]).filter(|site| !site.is_patch);
            Vec::from_iter(wholes.filter_map(|site| Object::from_json(site.json.clone()).ok()))
        });
        for (group, row) in rows().filter(|(_, row)| suspects.support(&row.unless) == 0) {
            let answered = suspects.answered(&row.answers, &sites[versions[0]]);
            let sign = match (answered, row.when.is_empty()) {
                (Some(_), _) => 7,
                (None, true) if row.name.is_some() => continue,
                (None, true) => 5,
                (None, false) => suspects.support(&row.when),
            };
            if closeness == 0 && !(row.is.contains(&Trait::ForOthers) && others <= MOST_OTHERS && sign > 0) {
                continue;
            }
            let mut parts: SortedMap<String, Vec<Scope>> = SortedMap::new();
            for scope in versions.iter().flat_map(|site| row.scopes(group, sites, *site, suspects)) {
                let part = if row.is.contains(&Trait::Together) { "" } else { scope.path.as_str() };
                parts.entry(part.to_owned()).or_default().push(scope);
            }
            let is_safe = || row.safe.is_empty() || wholes.iter().all(|object| row.is_safe_for(object, Review::Read));
            for scopes in parts.values().filter(|_| is_safe()) {
                // A field that the input sets is suspect, and one that a step changes even more.
                let written = |scope: &Scope| {
                    let values = row.vary.keys().flat_map(|path| scope.find(path)).filter(|(_, it)| !it.is_null());
                    values.map(|(_, value)| value.to_string()).collect::<String>()
                };
                let is_written = scopes.iter().any(|scope| !written(scope).is_empty());
                let is_changed = versions.len() > 1 && scopes.iter().any(|it| written(it) != written(&scopes[0]));
                if sign == 0 && !is_written {
                    continue;
                }
                let values = if row.to.is_empty() { &[Value::Null][..] } else { &row.to[..] };
                let mut changes = Vec::from_iter(values.iter().filter_map(|to| row.change(scopes, versions, to)));
                changes.retain(|change| !adds_in_the_way(change, &sites[versions[0]], sites, suspects));
                for change in &mut changes {
                    row.state_provisos(change, &wholes, sites);
                }
                let bonus = 2 * i32::from(is_written) + 3 * i32::from(is_changed);
                let rank = sign + closeness + bonus - 2 * i32::from(row.is.contains(&Trait::LastResort));
                if sign > 0 { &mut knobs } else { &mut guesses }.push(Knob {
                    changes,
                    rank,
                    answers: RowName::of(row).zip(answered.cloned()),
                });
            }
        }
    }
    // Where the run speaks for one way to change a field, no other way is guessed.
    let fields = |knob: &Knob| {
        let edits = knob.changes.first().into_iter().flat_map(|it| &it.edits);
        Vec::from_iter(edits.map(|edit| (edit.site, edit.path.as_str().to_owned())))
    };
    let covered: SortedSet<_> = knobs.iter().flat_map(fields).collect();
    for mut guess in guesses.into_iter().filter(|it| !fields(it).iter().any(|field| covered.contains(field))) {
        guess.changes.iter_mut().for_each(|change| change.is_last_resort = true);
        knobs.push(Knob { rank: guess.rank - 4, ..guess });
    }
    knobs.order_by_key(|knob| -knob.rank);
    let mut seen = SortedSet::new();
    knobs.iter_mut().for_each(|knob| knob.changes.retain(|it| seen.insert(it.settings(sites))));
    knobs.retain(|knob| !knob.changes.is_empty());
    knobs
}

/// Whether a change of `owner` adds an object that would replace another one, or a budget that
/// would collide with one.
fn adds_in_the_way(change: &Change, owner: &Site, sites: &[Site], suspects: &Suspects) -> bool {
    let mut added =
        change.edits.iter().filter(|edit| edit.site.is_none()).map(|edit| Site::new("", edit.value.clone()));
    added.any(|new| {
        let is_budget = new.kind == Kind::PodDisruptionBudget.name();
        (is_budget && !suspects.may_get_budget(owner)) || sites.iter().any(|old| old.reference() == new.reference())
    })
}

impl Group {
    pub(super) fn is_for(&self, object: &Object) -> bool {
        self.of.split(' ').any(|of| of == object.kind().name() || (of == "pods" && object.pod_spec().is_some()))
    }
}

impl Row {
    /// Begins the words for a change with the conditions under which it is safe. `versions` are the
    /// manifests of the changed object.
    fn state_provisos(&self, change: &mut Change, versions: &[Object], sites: &[Site]) {
        let mut provisos = SortedSet::from_iter(self.provided.as_deref());
        for object in versions {
            provisos.extend(self.safe.iter().filter_map(|condition| condition.proviso_for(object)));
            if is_store_without_claim(object) && change.edits.iter().any(|edit| edit.replaces_pods(sites)) {
                provisos.insert("the data in its pods may be lost");
            }
        }
        if !provisos.is_empty() {
            change.what = format!("if {}: {}", Vec::from_iter(provisos).join(", and "), change.what);
        }
    }

    pub(super) fn is_safe_for(&self, object: &Object, review: Review) -> bool {
        let more = if review == Review::Unread { &self.safe_unread[..] } else { &[] };
        self.safe.iter().chain(more).all(|condition| condition.holds_for(object))
    }

    /// The parts of a manifest to which the row applies.
    fn scopes<'s>(&self, group: &Group, sites: &'s [Site], site: usize, suspects: &'s Suspects) -> Vec<Scope<'s>> {
        let Site { kind, json, .. } = &sites[site];
        let base = match (group.of.as_str(), sites[site].template()) {
            ("pods", Some(template)) => template.key("spec"),
            ("any", _) if kind != SCENARIO => Path::default(),
            (kinds, _) if kinds.split(' ').any(|it| it == kind) => Path::default(),
            _ => return Vec::new(),
        };
        let parts = self.each.as_ref().unwrap_or(&group.each).split(' ').flat_map(|each| {
            let found = find(json, base.join(each.trim_end_matches('?')).as_str());
            found.into_iter().filter(move |(_, own)| own.is_object() || each.ends_with('?'))
        });
        let applies = |scope: &Scope| {
            let has = |path: &String| scope.find(path).iter().any(|(_, value)| !value.is_null());
            let allows = |(path, allowed): (&String, &Value)| {
                let value = match path.strip_prefix('$') {
                    Some(name) => scope.variable(name, &Value::Null).unwrap_or_default(),
                    None => scope.find(path).first().map_or(Value::Null, |(_, value)| (*value).clone()),
                };
                let is = |it: &Value| scope.fill(it, &Value::Null).as_ref() == Some(&value);
                allowed.as_array().map_or(!value.is_null(), |allowed| allowed.iter().any(is))
            };
            self.has.iter().all(has) && !self.lacks.iter().any(has) && self.r#if.iter().all(allows)
        };
        parts.map(|(path, own)| Scope { sites, site, path, own, suspects }).filter(applies).collect()
    }

    /// The change to one value, in all `versions` of an object. `None` if it changes nothing.
    fn change(&self, scopes: &[Scope], versions: &[usize], to: &Value) -> Option<Change> {
        let (mut edits, mut fields, mut last) = (Vec::new(), SortedMap::new(), None);
        for scope in scopes {
            let (Some(to), before) = (scope.fill(to, &Value::Null), edits.len()) else { continue };
            let is_patch = scope.sites[scope.site].is_patch;
            for (pattern, default) in &self.vary {
                for (path, written) in scope.find(pattern).into_iter().filter(|(_, it)| !is_patch || !it.is_null()) {
                    let old = if written.is_null() { default } else { written };
                    let Some(new) = varied(path.as_str(), old, &to).filter(|new| new != old) else { continue };
                    if !scope.covers_usage(&path, old, &new) {
                        return None;
                    }
                    let is_removal = new.is_null() && (old.is_object() || old.is_array());
                    let values =
                        if is_removal { "removed".to_owned() } else { format!("{} -> {}", shown(old), shown(&new)) };
                    let known: &mut Vec<String> = fields.entry(scope.short(&path)).or_default();
                    known.extend((!known.contains(&values)).then_some(values));
                    edits.push(Edit { site: Some(scope.site), path, value: new });
                }
            }
            if edits.len() > before || (self.vary.is_empty() && !is_patch) {
                for (pattern, value) in self.with.iter().filter(|_| !is_patch) {
                    edits.extend(scope.edits(pattern, scope.fill(value, &to)?));
                }
                last = Some((scope, to));
            }
        }
        let (scope, to) = last?;
        if let Some(manifest) = &self.add {
            edits.push(Edit { site: None, path: Path::default(), value: scope.fill(manifest, &to)? });
        }
        edits.first()?;
        keep_rollouts(scope.sites, versions, &mut edits);
        let of = scope.variable(if self.is.contains(&Trait::Together) { "object" } else { "of" }, &to);
        let what = match &self.say {
            Some(words) => {
                let word = |(place, part): (usize, &str)| match (place % 2, part) {
                    (0, _) => Some(part.to_owned()),
                    (_, "of") => of.as_ref().map(shown),
                    _ => scope.variable(part, &to).as_ref().map(shown),
                };
                words.split(['{', '}']).enumerate().map(word).collect::<Option<String>>()?
            }
            None => {
                let is_object = scope.sites[scope.site].kind != SCENARIO;
                let of = of.filter(|_| is_object).map(|of| format!(" of {}", shown(&of))).unwrap_or_default();
                let part = |(place, (field, values)): (usize, (&String, &Vec<String>))| {
                    format!("{field}{}: {}", if place == 0 { of.as_str() } else { "" }, values.join(", then "))
                };
                at_most(&Vec::from_iter(fields.iter().enumerate().map(part)), 4, "and")
            }
        };
        let is = |quality| self.is.contains(&quality);
        let place = edits.iter().map(|edit| edit.place(scope.sites)).max()?;
        Some(Change { what, place, edits, may_hide: is(Trait::Hiding), is_last_resort: is(Trait::LastResort) })
    }
}

/// If the edits make the pod template of a step equal to the one before, an annotation keeps the
/// step's roll-out.
fn keep_rollouts(sites: &[Site], versions: &[usize], edits: &mut Vec<Edit>) {
    let Some(template) = sites[versions[0]].template().filter(|it| !it.as_str().is_empty()) else { return };
    let template_of = |site: usize, edits: &[Edit]| {
        edited(&sites[site].json, site, edits).and_then(|json| Some(find(&json, template.as_str()).pop()?.1.clone()))
    };
    for pair in versions.windows(2).filter(|pair| !sites[pair[1]].is_patch) {
        let are_equal = |edits: &[Edit]| template_of(pair[0], edits) == template_of(pair[1], edits);
        if are_equal(edits) && !are_equal(&[]) {
            edits.extend(sites[pair[1]].restart(pair[1]));
        }
    }
}

impl<'s> Scope<'s> {
    fn find(&self, pattern: &str) -> Vec<(Path, &'s Value)> {
        let site = &self.sites[self.site];
        match pattern.strip_prefix('^') {
            Some(rest) => find(&site.json, site.template().unwrap_or_default().join(rest).as_str()),
            None => find(&site.json, self.path.join(pattern).as_str()),
        }
    }

    /// False if the new value cuts a request below the container's usage, or if that is unknown.
    fn covers_usage(&self, path: &Path, old: &Value, new: &Value) -> bool {
        let Some((list, resource)) = path.as_str().rsplit_once('.') else { return true };
        let [old, new] = [old, new].map(|value| Quantity::parse(&plain(value)).map(|amount| amount.milli_value()));
        if !(list.ends_with("resources.requests") || list.ends_with("defaultRequest")) || new >= old {
            return true;
        }
        let usage =
            self.suspects.peak_usage(&self.sites[self.site], self.own["name"].as_str().unwrap_or_default(), resource);
        usage.is_some() && usage <= new
    }

    /// The edits for an entry of [`Row::with`].
    fn edits(&self, pattern: &str, value: Value) -> Vec<Edit> {
        let list = pattern.strip_suffix(".+");
        let edit = |path, value| Edit { site: Some(self.site), path, value };
        match (self.find(list.unwrap_or(pattern)).pop(), value) {
            (Some((path, Value::Array(old))), Value::Array(new)) if list.is_some() => {
                // A pod has one constraint for each topology.
                let is_new = |item: &Value| {
                    item.get("topologyKey").is_none_or(|key| old.iter().all(|it| it["topologyKey"] != *key))
                };
                new.into_iter()
                    .filter(is_new)
                    .enumerate()
                    .map(|(at, item)| edit(path.index(old.len() + at), item))
                    .collect()
            }
            (Some((path, old)), new) if *old != new => vec![edit(path, new)],
            _ => Vec::new(),
        }
    }

    /// The name of a field for people.
    fn short(&self, path: &Path) -> String {
        let start = if self.sites[self.site].kind == SCENARIO { "cluster.timings" } else { self.path.as_str() };
        let rest = path.as_str().strip_prefix(start).unwrap_or(path.as_str()).trim_start_matches('.');
        rest.strip_prefix("spec.").unwrap_or(rest).to_owned()
    }

    fn fill(&self, value: &Value, to: &Value) -> Option<Value> {
        Some(match value {
            Value::String(text) if text.starts_with('$') => self.variable(&text[1..], to)?,
            Value::Array(items) => items.iter().map(|item| self.fill(item, to)).collect::<Option<_>>()?,
            Value::Object(entries) => {
                let mut filled = value.get("...").map_or(Some(json!({})), |inserted| self.fill(inserted, to))?;
                for (key, entry) in entries.iter().filter(|(key, _)| *key != "...") {
                    filled.as_object_mut()?.insert(key.clone(), self.fill(entry, to)?);
                }
                filled
            }
            other => other.clone(),
        })
    }

    /// The value of `NAME` or `NAME.PATH`. Further names are those of [`Suspects::values`].
    fn variable(&self, name: &str, to: &Value) -> Option<Value> {
        let (site, (name, path)) = (&self.sites[self.site], name.split_once('.').unwrap_or((name, "")));
        let first = |root: &Value| find(root, path).into_iter().map(|(_, it)| it).find(|it| !it.is_null()).cloned();
        let siblings = || {
            let list = find(&site.json, self.path.as_str().strip_suffix(']')?.rsplit_once('[')?.0).pop()?.1;
            Some(Vec::from_iter(list.as_array()?.iter().filter(|it| *it != self.own).cloned()))
        };
        Some(match name {
            "to" => to.clone(),
            "own" => first(self.own)?,
            "others" => siblings()?.into(),
            // A what-if has no scenario, but always sends requests.
            "scenario" => match self.sites.iter().rfind(|it| it.kind == SCENARIO) {
                Some(scenario) => first(&scenario.json)?,
                None => (path == "traffic").then_some(Value::Bool(true))?,
            },
            "name" => site.name.as_str().into(),
            "namespace" => site.namespace.as_str().into(),
            "labels" => self.find("^metadata.labels").pop().map(|it| it.1).filter(|it| it.is_object())?.clone(),
            "selector" => match &site.json["spec"]["selector"] {
                // That of a ReplicationController is a plain map of labels.
                selector if selector.is_object() && site.kind != "ReplicationController" => selector.clone(),
                _ => json!({ "matchLabels": self.variable("labels", to)? }),
            },
            "key" => match parse_path(self.path.as_str()).ok()?.pop()? {
                Step::Key(key) | Step::Name(key) => key.into(),
                Step::Index(_) => return None,
            },
            "allowingOne" => self.suspects.allowing_one(site)?,
            "object" => site.reference().into(),
            "of" if site.kind == SCENARIO => self.path.as_str().into(),
            "of" => match self.own["name"].as_str().filter(|_| siblings().is_some_and(|it| !it.is_empty())) {
                Some(part) => format!("{} ({part})", site.reference()).into(),
                None => site.reference().into(),
            },
            other => self.suspects.values.get(other)?.clone(),
        })
    }
}

/// The values that a path with `*` stands for, each with its own path. A missing value is `null`.
fn find<'v>(root: &'v Value, pattern: &str) -> Vec<(Path, &'v Value)> {
    let item = |path: &Path, index: usize, item: &'v Value| {
        let is_name = |name: &&str| name.starts_with(char::is_alphabetic) && !name.contains(['[', ']', '=']);
        let name = item["name"].as_str().filter(is_name);
        (name.map_or_else(|| path.index(index), |name| path.join(&format!("[{name}]"))), item)
    };
    let children = |(path, value): (Path, &'v Value), step: &Step| -> Vec<(Path, &'v Value)> {
        match (step, value) {
            (Step::Key(key), Value::Array(items)) if key == "*" => {
                items.iter().enumerate().map(|(index, it)| item(&path, index, it)).collect()
            }
            (Step::Key(key), Value::Object(entries)) if key == "*" => {
                entries.iter().map(|(key, it)| (path.key(key), it)).collect()
            }
            (Step::Key(key), _) if key == "*" => Vec::new(),
            (Step::Key(key), Value::Object(_) | Value::Null) => vec![(path.key(key), &value[key])],
            (Step::Index(index), _) => vec![(path.index(*index), &value[*index])],
            (Step::Name(name), Value::Array(items)) => {
                items.iter().filter(|it| it["name"] == *name).take(1).map(|it| item(&path, 0, it)).collect()
            }
            (Step::Key(_) | Step::Name(_), _) => Vec::new(),
        }
    };
    let steps = parse_path(pattern).unwrap_or_default();
    let deeper = |found: Vec<_>, step| found.into_iter().flat_map(|it| children(it, step)).collect();
    steps.iter().fold(vec![(Path::default(), root)], deeper)
}

/// A value for people: `30s`, `unset`, `{maxSurge: 1}`.
fn shown(value: &Value) -> String {
    let flat = |value: &Value| match value {
        Value::Null => "unset".to_owned(),
        Value::String(text) => text.clone(),
        other => shorten(&other.to_string().replace("\":", ": ").replace(",\"", ", ").replace('"', ""), 90),
    };
    match value {
        Value::Array(items) if !items.is_empty() && items.iter().all(Value::is_string) => {
            Vec::from_iter(items.iter().map(flat)).join(", ")
        }
        other => flat(other),
    }
}
