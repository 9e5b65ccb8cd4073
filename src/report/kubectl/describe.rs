//! Implements `kubectl describe`, which prints a page for each object. Each kind formats its own
//! page (`objects::print`).

use clustersim_objects::print::Page;
use clustersim_objects::{Kind, selector};
use serde_json::Value;

use super::look::Look;
use super::table::{align, escaped};
use super::{Printed, Wanted, World, not_found, warning};

/// The arguments of `kubectl describe`.
#[derive(Clone, Debug, Default)]
pub struct Describe {
    /// The resources to describe, for example `pods`, `pods web-1` or `po/web-1 svc/web`.
    pub what: Vec<String>,
    /// `None` means the namespace `default`.
    pub namespace: Option<String>,
    pub all_namespaces: bool,
    /// The label selector (`-l`).
    pub selector: String,
}

/// Returns the output of `kubectl describe`.
pub fn describe(request: &Describe, world: &World) -> Printed {
    answer(request, world).unwrap_or_else(|message| Printed::refused(&message))
}

fn answer(request: &Describe, world: &World) -> Result<Printed, String> {
    let wanted = Wanted::parse(&request.what, request.all_namespaces, world)?;
    if wanted.kinds.iter().any(|(_, names)| !names.is_empty()) && !request.selector.is_empty() {
        return Err("name cannot be provided when a selector is specified".to_owned());
    }
    let labels = selector::parse(&request.selector)?;
    let namespace = request.namespace.as_deref().unwrap_or("default");
    let (mut pages, mut missing): (Vec<String>, String) = (Vec::new(), String::new());
    for &(kind, ref names) in &wanted.kinds {
        let here = |object: &&Value| {
            !kind.namespaced() || request.all_namespaces || object.text("metadata.namespace") == namespace
        };
        let objects: Vec<&Value> = world.of(kind).filter(here).collect();
        let found: Vec<&Value> = if names.is_empty() {
            objects.into_iter().filter(|object| labels.matches_json(object)).collect()
        } else {
            names.iter().flat_map(|name| by_name(kind, name, &objects, &mut missing)).collect()
        };
        pages.extend(found.into_iter().map(|object| page(kind, object, world)));
    }
    let mut printed = Printed { stdout: pages.join("\n\n"), stderr: missing, status: 0 };
    if !printed.stderr.is_empty() {
        printed.status = 1;
    } else if printed.stdout.is_empty() {
        let namespaced = !request.all_namespaces;
        printed.stderr = if namespaced {
            format!("No resources found in {namespace} namespace.\n")
        } else {
            "No resources found\n".to_owned()
        };
    }
    let warnings: String = wanted.kinds.iter().map(|(kind, _)| warning(*kind)).collect();
    printed.stderr.insert_str(0, &warnings);
    Ok(printed)
}

/// Returns the object with this name. If there is none, returns all objects whose names begin with
/// it.
fn by_name<'w>(kind: Kind, name: &str, objects: &[&'w Value], missing: &mut String) -> Vec<&'w Value> {
    let named = |object: &&Value| object.text("metadata.name") == name;
    if let Some(object) = objects.iter().copied().find(named) {
        return vec![object];
    }
    let begins: Vec<&Value> =
        objects.iter().copied().filter(|object| object.text("metadata.name").starts_with(name)).collect();
    if begins.is_empty() {
        missing.push_str(&not_found(kind, name));
    }
    begins
}

pub(crate) fn page(kind: Kind, object: &Value, world: &World) -> String {
    let mut page = Page::default();
    (kind.printer().describe)(object, world, &mut page);
    align(&escaped(&page.text), 0, 2)
}
