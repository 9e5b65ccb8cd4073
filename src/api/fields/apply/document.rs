//! Lists, compares, merges and removes the parts of documents.

use clustersim_base::{SortedMap, SortedSet};
use serde_json::{Map, Value};

use super::set::{Set, field_step};
use super::shape::{Form, Shape};

/// The elements of a list by their steps. Updates, unlike applies, may repeat a key.
fn by_step<'a>(shape: Shape, list: Option<&'a Value>) -> SortedMap<String, Vec<&'a Value>> {
    let mut groups: SortedMap<String, Vec<&Value>> = SortedMap::new();
    for element in list.and_then(Value::as_array).into_iter().flatten() {
        groups.entry(shape.step(element)).or_default().push(element);
    }
    groups
}

fn has_parts(form: Form, value: Option<&Value>) -> bool {
    match (form, value) {
        (Form::Fields, Some(Value::Object(fields))) => !fields.is_empty(),
        (Form::Elements, Some(Value::Array(elements))) => !elements.is_empty(),
        _ => false,
    }
}

/// The paths that a manager owns if it applies `value`.
pub fn paths(shape: Shape, value: &Value) -> Set {
    let mut set = Set::default();
    match shape.form(value) {
        Form::Whole => set.is_member = true,
        Form::Fields => {
            for (name, value) in value.as_object().into_iter().flatten() {
                let mut child = paths(shape.field(name), value);
                let is_empty = value.is_null() || value.as_object().is_some_and(Map::is_empty);
                child.is_member |= is_empty || shape.named(name).is_none();
                set.put(field_step(name), child);
            }
        }
        Form::Elements => {
            for (step, group) in by_step(shape, Some(value)) {
                let mut child = if let [only] = group[..] { paths(shape.element(), only) } else { Set::default() };
                child.is_member = true;
                set.put(step, child);
            }
        }
    }
    set
}

/// How two documents differ.
#[derive(Default)]
pub struct Difference {
    /// The paths that are new, or have another value.
    pub written: Set,
    pub removed: Set,
}

impl Difference {
    fn put(&mut self, step: impl Fn() -> String, below: Difference) {
        for (set, child) in [(&mut self.written, below.written), (&mut self.removed, below.removed)] {
            if !child.is_empty() {
                set.put(step(), child);
            }
        }
    }
}

pub fn compare(shape: Shape, old: Option<&Value>, new: Option<&Value>) -> Difference {
    let mut found = Difference::default();
    if old == new {
        return found;
    }
    let forms = [old, new].map(|value| value.map(|value| shape.form(value)));
    let has = |form| forms.contains(&Some(form)) && (has_parts(form, old) || has_parts(form, new));
    let (has_fields, has_elements) = (has(Form::Fields), has(Form::Elements));
    if has_fields {
        let (old, new) = (old.and_then(Value::as_object), new.and_then(Value::as_object));
        for (name, value) in new.into_iter().flatten() {
            found.put(|| field_step(name), compare(shape.field(name), old.and_then(|old| old.get(name)), Some(value)));
        }
        for (name, value) in
            old.into_iter().flatten().filter(|(name, _)| new.is_none_or(|new| !new.contains_key(*name)))
        {
            found.put(|| field_step(name), compare(shape.field(name), Some(value), None));
        }
    } else if has_elements {
        let mut old = by_step(shape, old);
        for (step, group) in by_step(shape, new) {
            found.put(|| step.clone(), compare_groups(shape.element(), &old.remove(&step).unwrap_or_default(), &group));
        }
        for (step, group) in old {
            found.put(|| step.clone(), compare_groups(shape.element(), &group, &[]));
        }
    }
    let is_replaced = !(has_fields || has_elements) || forms.contains(&Some(Form::Whole));
    found.written.is_member = new.is_some() && (old.is_none() || is_replaced);
    found.removed.is_member = new.is_none();
    found
}

/// Compares the elements that have one key. Elements with a repeated key count as one atomic value.
fn compare_groups(shape: Shape, old: &[&Value], new: &[&Value]) -> Difference {
    let [one_old, one_new] = [old, new].map(|group| if let [only] = group { Some(*only) } else { None });
    let mut found = compare(shape, one_old, one_new);
    found.written.is_member |= new.len() > 1 && old != new;
    found.removed.is_member |= old.len() > 1 && new.len() <= 1;
    found
}

/// Writes the values of `config` into `live`. It removes nothing.
pub fn merge(shape: Shape, live: &mut Value, config: &Value) {
    let form = shape.form(config);
    match (&mut *live, config) {
        (live, _) if !has_parts(form, Some(live)) => *live = config.clone(),
        (Value::Object(fields), Value::Object(config)) => {
            for (name, value) in config {
                merge(shape.field(name), fields.entry(name.as_str()).or_insert(Value::Null), value);
            }
        }
        (Value::Array(elements), Value::Array(config)) => {
            *elements = merged_list(shape, std::mem::take(elements), config)
        }
        _ => {}
    }
}

/// The applied elements get the order of `config`. The others stay before the next applied element
/// that followed them.
fn merged_list(shape: Shape, live: Vec<Value>, config: &[Value]) -> Vec<Value> {
    let steps: Vec<String> = config.iter().map(|element| shape.step(element)).collect();
    let applied: SortedSet<&str> = steps.iter().map(String::as_str).collect();
    let mut shared: SortedMap<String, Value> = SortedMap::new();
    // The live elements in order. Those that are applied have moved to `shared`.
    let mut queue = Vec::new();
    for element in live {
        let step = shape.step(&element);
        if applied.contains(step.as_str()) {
            let is_repeated = shared.contains_key(&step);
            shared.insert(step.clone(), if is_repeated { Value::Null } else { element });
            queue.push((step, None));
        } else {
            queue.push((step, Some(element)));
        }
    }
    let upcoming: Vec<&String> = steps.iter().filter(|step| shared.contains_key(*step)).collect();
    let (mut upcoming, mut queue) = (upcoming.into_iter().peekable(), queue.into_iter().peekable());
    let mut merged = Vec::new();
    for (step, element) in steps.iter().zip(config) {
        while let Some((_, other)) = queue.next_if(|(step, _)| upcoming.peek() != Some(&step)) {
            merged.extend(other);
        }
        if upcoming.next_if_eq(&step).is_some() {
            queue.next();
        }
        let mut value = shared.remove(step).unwrap_or_default();
        merge(shape.element(), &mut value, element);
        merged.push(value);
    }
    merged.extend(queue.filter_map(|(_, other)| other));
    merged
}

/// Removes the values at the paths of `set`. An object or list that loses all parts becomes `null`.
pub fn remove(shape: Shape, value: &mut Value, set: &Set) {
    let keeps = |step: &str, shape: Shape, value: &mut Value| match set.child(step) {
        Some(child) if child.is_member => false,
        Some(child) => {
            remove(shape, value, child);
            true
        }
        None => true,
    };
    let form = shape.form(value);
    match (form, &mut *value) {
        (Form::Fields, Value::Object(fields)) => {
            fields.retain(|name, value| keeps(&field_step(name), shape.field(name), value));
        }
        (Form::Elements, Value::Array(elements)) => {
            elements.retain_mut(|element| keeps(&shape.step(element), shape.element(), element));
        }
        _ => return,
    }
    if !has_parts(form, Some(value)) {
        *value = Value::Null;
    }
}
