//! Gives the violations of an intake their places in a file, and decides whether they are errors.

use clustersim_base::KubernetesVersion;
use clustersim_fields::custom::of_key;
use clustersim_objects::intake::Intake;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Kind, Object};
use serde_json::Value as Json;

use super::error::{Concern, Errors, InputError, Warning};
use super::kinds::UsedKinds;
use super::path::{Path, Step};
use super::short;
use super::tree::{Node, Value};
use super::upstream::without_nulls;

/// What a manifest needs that has a field or a kind of another release.
pub const OTHER_RELEASE: &str = "a cluster of a release that has it, which cluster.kubernetesVersion names";

/// A manifest or a patch, at `path` of its file.
#[derive(Clone, Copy)]
pub struct Written<'a> {
    pub file: &'a str,
    pub node: &'a Node,
    pub path: &'a Path,
}

impl Written<'_> {
    /// The error has the place of the field, or of the nearest value around it.
    pub fn error(&self, violation: &Violation) -> InputError {
        let steps = steps_to(self.node, &violation.path);
        let (place, path) = (self.node.place_of(Path::of(&steps).as_str()), self.path.join(&quoted(&violation.path)));
        let error = InputError::new(self.file, place, path.as_str(), violation.message.clone());
        // The invalid text is the key of a map if the path names it in brackets.
        let wrong = match steps.last() {
            Some(Step::Key(key)) if violation.path.ends_with(']') => Some(key.as_str()),
            _ => self.node.follow(&steps).and_then(Node::as_str),
        };
        error.suggesting(wrong.unwrap_or_default(), violation.allowed.iter().map(String::as_str))
    }

    /// The error about a field that the `openAPIV3Schema` of a custom resource lacks.
    pub fn unknown_field(&self, schema: &Json, field: &str) -> Option<InputError> {
        let mut steps = steps_to(self.node, field);
        let Step::Key(key) = steps.pop()? else { return None };
        let Value::Map(entries) = &self.node.follow(&steps)?.value else { return None };
        let around = steps.iter().try_fold(schema, |schema, step| match step {
            Step::Key(key) => of_key(schema, key),
            Step::Index(_) | Step::Name(_) => schema.get("items"),
        })?;
        let known: Vec<&str> = around.pairs("properties").into_iter().map(|(name, _)| name).collect();
        let (place, path) = (entries.iter().find(|entry| entry.key == key)?.key_place, self.path.join(field));
        let error = InputError::new(self.file, place, path.as_str(), format!("unknown field \"{}\"", short(&key)));
        Some(error.expecting(format!("one of {}", known.join(", "))).suggesting(&key, known))
    }

    /// The error about a field that other releases have, but this one lacks.
    pub fn field_of_other_release(&self, release: KubernetesVersion, field: &str) -> InputError {
        let name = field.rsplit('.').next().unwrap_or_default();
        let place = match steps_to(self.node, field).split_last() {
            Some((Step::Key(key), outer)) => self.node.follow(outer).and_then(|it| it.entry(key)?.key_place),
            Some((Step::Index(_) | Step::Name(_), _)) | None => self.node.place,
        };
        let message = format!("Kubernetes {release} has no field \"{}\" here", short(name));
        InputError::new(self.file, place, self.path.join(field).as_str(), message).expecting(OTHER_RELEASE)
    }

    /// Checks the result of this patch, which makes `new` of `old`. Only a custom object that a
    /// component would misread causes errors. Returns the other violations as warnings.
    pub fn check_patch(
        &self,
        kinds: &UsedKinds,
        release: KubernetesVersion,
        old: &Object,
        new: &Object,
        errors: &mut Errors,
    ) -> Vec<Warning> {
        let version = kinds.version(new.kind(), new.to_json().text("apiVersion"));
        let intake = Intake::new(new.kind(), version, release);
        let reading = intake.update(old, new);
        let mut found: Vec<InputError> = reading.violations.iter().map(|violation| self.error(violation)).collect();
        if let Some(version) = version.filter(|_| !(new.kind().strategy().versions)().is_empty()) {
            let unknown = intake.decode(&mut without_nulls(self.node).to_json()).unwrap_or_default();
            found.extend(
                unknown.iter().filter_map(|field| self.unknown_field(version.at("schema.openAPIV3Schema"), field)),
            );
            if reading.is_unusable || !unknown.is_empty() {
                found.drain(..).for_each(|error| errors.push(error));
            }
        }
        found.iter().map(|error| warning(new.kind(), error)).collect()
    }
}

/// The warning about an object that is simulated despite an error.
pub fn warning(kind: Kind, error: &InputError) -> Warning {
    let message = format!("a real API server would refuse this {kind}: {}", error.description());
    Warning {
        concern: Concern::Mistake,
        file: error.file.clone(),
        place: error.place,
        path: error.path.clone(),
        message,
    }
}

/// Follows a path of the API server as far as it exists. Its keys may have dots, or be in brackets.
fn steps_to(mut node: &Node, mut path: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    loop {
        path = path.trim_start_matches('.');
        let after = |key: &str| match path.strip_prefix('[') {
            Some(inside) => inside.strip_prefix(key)?.strip_prefix(']'),
            None => path.strip_prefix(key).filter(|rest| rest.is_empty() || rest.starts_with(['.', '['])),
        };
        let next = match &node.value {
            Value::List(items) => {
                (0..items.len()).find_map(|at| Some((after(&at.to_string())?, Step::Index(at), &items[at])))
            }
            Value::Map(entries) => {
                let fitting =
                    entries.iter().filter_map(|it| Some((after(&it.key)?, Step::Key(it.key.clone()), &it.node)));
                fitting.min_by_key(|(rest, ..)| rest.len())
            }
            _ => None,
        };
        let Some((rest, step, inner)) = next else { return steps };
        (path, node) = (rest, inner);
        steps.push(step);
    }
}

/// A path of the API server, with quotes around the keys in brackets: `limits[example.com/gpu]`
/// becomes `limits["example.com/gpu"]`.
pub fn quoted(path: &str) -> String {
    let mut parts = path.split('[');
    let mut quoted = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(']') {
            Some((key, rest)) if !key.starts_with('"') && key.parse::<usize>().is_err() => {
                quoted.push_str(&format!("[\"{key}\"]{rest}"));
            }
            _ => quoted.push_str(&format!("[{part}")),
        }
    }
    quoted
}
