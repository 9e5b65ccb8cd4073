//! Strategic merge patches: merge patches that merge some lists by a key, and have directives.

use std::mem::discriminant;

use clustersim_base::{Order, SortedMap, SortedSet};
use serde_json::{Map, Value};

use super::{Error, go_text};
use crate::Schema;

const DIRECTIVE: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const SET_ORDER: &str = "$setElementOrder";
const DELETE_FROM: &str = "$deleteFromPrimitiveList";

type Fields = Map<String, Value>;

/// Applies a strategic merge patch with the directives `$patch`, `$retainKeys`,
/// `$setElementOrder/x` and `$deleteFromPrimitiveList/x`. After an error, `target` is incomplete.
pub fn strategic(schema: &Schema, target: &mut Value, patch: &Value) -> Result<(), Error> {
    match (target, patch) {
        (_, Value::Null) => Ok(()),
        (Value::Object(fields), Value::Object(changes)) => merge_object(schema, fields, changes),
        _ => Err(Error::Malformed("a strategic merge patch must be an object".to_owned())),
    }
}

fn merge_object(schema: &Schema, fields: &mut Fields, changes: &Fields) -> Result<(), Error> {
    if let Some(directive) = changes.get(DIRECTIVE) {
        *fields = match directive.as_str() {
            Some("replace") => changes.clone(),
            Some("delete") => Fields::new(),
            _ => return Err(unknown_directive(directive, changes)),
        };
        fields.remove(DIRECTIVE);
        return Ok(());
    }
    retain_keys(fields, changes)?;
    let mut ordered = SortedSet::new();
    for (name, order) in changes.iter().filter(|(name, _)| name.starts_with(SET_ORDER)) {
        let name = list_name(name, SET_ORDER, "setElementOrder")?;
        merge_in_order(Rule::of(schema, name), fields, name, changes.get(name), order)?;
        ordered.insert(name);
    }
    for (name, change) in changes {
        if name.starts_with(DELETE_FROM) {
            let name = list_name(name, DELETE_FROM, "primitive")?;
            match (fields.get_mut(name), change) {
                (Some(Value::Array(items)), Value::Array(gone)) => {
                    check_types(items, gone)?;
                    let gone: SortedSet<String> = gone.iter().map(Value::to_string).collect();
                    items.retain(|item| !gone.contains(&item.to_string()));
                }
                (_, Value::Null) => drop(fields.remove(name)),
                _ => {}
            }
        } else if name != RETAIN_KEYS && !name.starts_with(SET_ORDER) && !ordered.contains(name.as_str()) {
            merge_field(Rule::of(schema, name), fields, name, change)?;
        }
    }
    Ok(())
}

fn merge_field(rule: Rule, fields: &mut Fields, name: &str, change: &Value) -> Result<(), Error> {
    match (fields.get_mut(name), change) {
        (Some(Value::Object(present)), Value::Object(changes)) if rule.replaces => present.clone_from(changes),
        (Some(Value::Object(present)), Value::Object(changes)) => merge_object(rule.schema, present, changes)?,
        (Some(Value::Array(present)), Value::Array(changes)) => drop(rule.merge(present, changes)?),
        _ => match plain(change, false).filter(|value| !value.is_null()) {
            Some(value) => drop(fields.insert(name.to_owned(), value)),
            None => drop(fields.remove(name)),
        },
    }
    Ok(())
}

/// A part of a patch that has no counterpart in the target. Objects with `$patch` are left out.
fn plain(value: &Value, keeps_nulls: bool) -> Option<Value> {
    Some(match value {
        Value::Object(fields) if fields.contains_key(DIRECTIVE) => return None,
        Value::Object(fields) => {
            let kept = fields.iter().filter(|(_, value)| keeps_nulls || !value.is_null());
            Value::Object(kept.filter_map(|(name, value)| Some((name.clone(), plain(value, keeps_nulls)?))).collect())
        }
        Value::Array(items) => items.iter().filter_map(|item| plain(item, keeps_nulls)).collect(),
        _ => value.clone(),
    })
}

fn retain_keys(fields: &mut Fields, changes: &Fields) -> Result<(), Error> {
    let Some(retained) = changes.get(RETAIN_KEYS) else { return Ok(()) };
    let malformed = || Error::Malformed("invalid patch format of retainKeys".to_owned());
    let retained: SortedSet<&str> =
        retained.as_array().ok_or_else(malformed)?.iter().filter_map(Value::as_str).collect();
    let is_directive = |name: &str| [RETAIN_KEYS, SET_ORDER, DELETE_FROM].iter().any(|it| name.starts_with(it));
    if changes.iter().any(|(name, value)| !value.is_null() && !is_directive(name) && !retained.contains(name.as_str()))
    {
        return Err(malformed());
    }
    fields.retain(|name, _| retained.contains(name.as_str()));
    Ok(())
}

/// The `x` of `$directive/x`.
fn list_name<'a>(name: &'a str, directive: &str, sort: &str) -> Result<&'a str, Error> {
    let list = name.strip_prefix(directive).and_then(|rest| rest.strip_prefix('/'));
    list.ok_or_else(|| Error::Malformed(format!("invalid patch format of {sort} list")))
}

fn unknown_directive(directive: &Value, within: &Fields) -> Error {
    let within = go_text(&Value::Object(within.clone()));
    Error::Unmergeable(format!("unknown patch type: {} in map: {within}", go_text(directive)))
}

/// Merges a list that has a `$setElementOrder`.
fn merge_in_order(
    list: Rule,
    fields: &mut Fields,
    name: &str,
    changes: Option<&Value>,
    order: &Value,
) -> Result<(), Error> {
    let no_list = || Error::Unmergeable(format!("{SET_ORDER}/{name} needs lists"));
    let order = order.as_array().ok_or_else(no_list)?;
    let changes = changes.map(|changes| changes.as_array().ok_or_else(no_list)).transpose()?;
    list.check_order(changes.map_or(&[], Vec::as_slice), order)?;
    let (mut items, before) = match (fields.remove(name), changes) {
        (None, None) => return Ok(()),
        (None, Some(changes)) => (changes.iter().filter_map(|item| plain(item, true)).collect(), Places::new()),
        (Some(Value::Array(mut items)), changes) => {
            let before = match changes {
                Some(changes) => list.merge(&mut items, changes)?,
                None => list.places(&items)?,
            };
            (items, before)
        }
        (Some(_), _) => return Err(no_list()),
    };
    list.arrange(&mut items, &list.places(order)?, &before)?;
    fields.insert(name.to_owned(), Value::Array(items));
    Ok(())
}

/// The elements of merged lists must all have one type, and must not be lists.
fn check_types(present: &[Value], changes: &[Value]) -> Result<(), Error> {
    let mut all = present.iter().chain(changes);
    let Some(first) = all.next() else { return Ok(()) };
    if first.is_array() {
        return Err(Error::Failed("lists of lists are not supported".to_owned()));
    }
    if all.any(|other| discriminant(other) != discriminant(first)) {
        let both = go_text(&Value::Array(vec![present.into(), changes.into()]));
        return Err(Error::Unmergeable(format!("list element types are not identical: {both}")));
    }
    Ok(())
}

/// The first index of each identity in a list.
type Places = SortedMap<String, usize>;

/// How a strategic merge patch treats a field. An unknown field is treated as by a merge patch.
#[derive(Clone, Copy)]
pub struct Rule<'a> {
    /// The schema of the value, or of its elements if it is a list.
    pub schema: &'a Schema,
    /// The field that identifies the elements of a merged list.
    pub key: Option<&'a str>,
    /// Whether `kubectl apply` sends `$retainKeys` for the object, or for each element.
    pub retains_keys: bool,
    /// Whether an object is replaced as a whole.
    pub replaces: bool,
    /// Whether a real API server leaves out `false`, `0` or `""` (`omitempty` on a field that is no
    /// pointer).
    pub omits_zero: bool,
    merges: bool,
}

impl<'a> Rule<'a> {
    /// The rule for a field of an object with the schema `parent`.
    pub fn of(parent: &'a Schema, name: &str) -> Rule<'a> {
        let fields = if let Schema::Object(fields) = parent.resolved() { Some(fields) } else { None };
        let schema = fields.and_then(|fields| fields.of_key(name)).map_or(&Schema::Any, Schema::resolved);
        let field = fields.and_then(|fields| fields.field(name));
        let strategy = field.map(|field| &field.patch);
        Rule {
            schema: if let Schema::List(list) = schema { &list.items } else { schema },
            key: strategy.and_then(|strategy| strategy.merge_key.as_deref()),
            retains_keys: strategy.is_some_and(|strategy| strategy.retains_keys),
            replaces: strategy.is_some_and(|strategy| strategy.replaces),
            omits_zero: field.is_some_and(|field| !field.go.is_pointer && !field.go.is_kept),
            merges: strategy.is_some_and(|strategy| strategy.merges),
        }
    }

    fn identity(&self, item: &Value) -> Result<String, Error> {
        let Some(key) = self.key else { return Ok(item.to_string()) };
        item.get(key).map(Value::to_string).ok_or_else(|| {
            Error::Unmergeable(format!("map: {} does not contain declared merge key: {key}", go_text(item)))
        })
    }

    fn places(&self, items: &[Value]) -> Result<Places, Error> {
        let mut places = Places::new();
        for (at, item) in items.iter().enumerate() {
            places.entry(self.identity(item)?).or_insert(at);
        }
        Ok(places)
    }

    /// Merges or replaces the elements. Returns the old order, which `$setElementOrder` needs.
    fn merge(&self, items: &mut Vec<Value>, changes: &[Value]) -> Result<Places, Error> {
        if !self.merges {
            return self.places(&std::mem::replace(items, changes.to_vec()));
        }
        check_types(items, changes)?;
        let length = items.len();
        let (mut additions, mut deleted, mut replaces) = (Vec::new(), SortedSet::new(), false);
        for change in changes {
            let Some((fields, directive)) = change.as_object().zip(change.get(DIRECTIVE)) else {
                additions.push(change.clone());
                continue;
            };
            match directive.as_str() {
                Some("delete") => drop(deleted.insert(self.identity(change)?)),
                Some("replace") => replaces = true,
                Some("merge") => {
                    return Err(Error::Unmergeable("merging lists cannot yet be specified in the patch".to_owned()));
                }
                _ => return Err(unknown_directive(directive, fields)),
            }
        }
        items.retain(|item| !self.identity(item).is_ok_and(|identity| deleted.contains(&identity)));
        if replaces {
            self.places(&additions)?;
            return self.places(&std::mem::replace(items, additions));
        }
        if self.key.is_none() {
            let mut seen = SortedSet::new();
            items.retain(|item| seen.insert(item.to_string()));
        }
        let (before, wanted) = (self.places(items)?, self.places(&additions)?);
        let mut places = before.clone();
        for addition in additions {
            let at = *places.entry(self.identity(&addition)?).or_insert(items.len());
            match (items.get_mut(at), addition) {
                (Some(Value::Object(fields)), Value::Object(changes)) => merge_object(self.schema, fields, &changes)?,
                (Some(_), _) => {}
                (None, addition) => items.push(addition),
            }
        }
        self.arrange(items, &wanted, &before)?;
        // A real server counts new elements as old ones if they fill the room of deleted elements.
        places.retain(|_, at| *at < length);
        Ok(places)
    }

    /// The elements of a patch must have the order of its `$setElementOrder`.
    fn check_order(&self, changes: &[Value], order: &[Value]) -> Result<(), Error> {
        if order.is_empty() {
            return Ok(());
        }
        let mut remaining = order.iter();
        for change in changes.iter().filter(|change| change.get(DIRECTIVE).is_none()) {
            let identity = self.identity(change)?;
            loop {
                let Some(next) = remaining.next() else {
                    let (changes, order) = (go_text(&changes.into()), go_text(&order.into()));
                    let why =
                        format!("The order in patch list:\n{changes}\n doesn't match {SET_ORDER} list:\n{order}\n");
                    return Err(Error::Unmergeable(why));
                };
                if self.identity(next)? == identity {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Gives the `wanted` elements their order. Each other element comes before the first wanted
    /// one that followed it `before`.
    fn arrange(&self, items: &mut Vec<Value>, wanted: &Places, before: &Places) -> Result<(), Error> {
        let (mut named, mut others) = (Vec::new(), Vec::new());
        for item in std::mem::take(items) {
            let identity = self.identity(&item)?;
            let (place, old) = (wanted.get(&identity).copied(), before.get(&identity).copied());
            if place.is_some() { &mut named } else { &mut others }.push((place.or(old), old, item));
        }
        for part in [&mut named, &mut others] {
            part.order_by_key(|(place, ..)| *place);
        }
        let mut others = others.into_iter().peekable();
        for (_, old, item) in named {
            while let Some((.., other)) = others.next_if(|(_, other, _)| other.is_some() && *other < old) {
                items.push(other);
            }
            items.push(item);
        }
        items.extend(others.map(|(.., item)| item));
        Ok(())
    }
}
