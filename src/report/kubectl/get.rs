//! Implements `kubectl get` with tables, names, YAML, JSON, JSONPath, templates and custom columns.

use clustersim_manifest::kubectl_yaml;
use clustersim_objects::{Kind, selector};
use clustersim_protocol::wire::field_selector::{self, Selectable, Target};
use serde_json::{Value, json};

use super::jsonpath::{self, Path};
use super::look::{Look, plain};
use super::resources::prefix;
use super::table::{custom_table, table};
use super::{Printed, Wanted, World, not_found, warning};
use super::{go_sort, go_template, go_value};

/// The arguments of `kubectl get`.
#[derive(Clone, Debug, Default)]
pub struct Get {
    /// The resources to print, for example `pods`, `pods web-1`, `deploy,rs`, `po/web-1 svc/web` or
    /// `all`.
    pub what: Vec<String>,
    /// `None` means the namespace `default`.
    pub namespace: Option<String>,
    pub all_namespaces: bool,
    /// The output format (`-o`): `wide`, `name`, `yaml`, `json`, `jsonpath=...` or
    /// `custom-columns=...`. Empty for a table.
    pub output: String,
    /// The label selector (`-l`).
    pub selector: String,
    pub field_selector: String,
    /// The labels to print as columns (`-L`).
    pub label_columns: Vec<String>,
    pub show_labels: bool,
    /// Whether names are printed with their kind even if only one kind is requested
    /// (`--show-kind`).
    pub show_kind: bool,
    pub no_headers: bool,
    /// A JSONPath (`--sort-by`). If it is empty, objects keep the API server's order.
    pub sort_by: String,
    pub ignore_not_found: bool,
}

/// Returns the output of `kubectl get`.
pub fn get(request: &Get, world: &World) -> Printed {
    answer(request, world).unwrap_or_else(|message| Printed::refused(&message))
}

fn answer(request: &Get, world: &World) -> Result<Printed, String> {
    let wanted = Wanted::parse(&request.what, request.all_namespaces, world)?;
    if wanted.kinds.iter().any(|(_, names)| !names.is_empty())
        && !(request.selector.is_empty() && request.field_selector.is_empty())
    {
        return Err("name cannot be provided when a selector is specified".to_owned());
    }
    let mut found = Found::collect(request, &wanted, world)?;
    if !request.sort_by.is_empty() {
        found.sort(&request.sort_by)?;
    }
    let (format, argument) = request.output.split_once('=').unwrap_or((&request.output, ""));
    let stdout = match format {
        "" | "wide" => found.tables(request, &wanted, world),
        "name" => found.each(|kind, object| format!("{}/{}\n", prefix(kind), object.text("metadata.name"))),
        "yaml" => found.whole(&wanted).map_or_else(String::new, |whole| kubectl_yaml::document(&whole)),
        "json" => found.whole(&wanted).map_or_else(String::new, |whole| four_blanks(&whole)),
        "jsonpath" => match found.whole(&wanted) {
            Some(whole) => jsonpath::fill(argument, &whole)?,
            None => String::new(),
        },
        "go-template" => match found.whole(&wanted) {
            Some(whole) => go_template::fill(argument, &whole)?,
            None => String::new(),
        },
        "custom-columns" => found.custom(argument, request.no_headers)?,
        _ => {
            return Err(format!(
                "unable to match a printer suitable for the output format \"{format}\", allowed formats are: \
                 custom-columns,go-template,json,jsonpath,name,wide,yaml"
            ));
        }
    };
    let human = matches!(format, "" | "wide");
    let mut printed = Printed { stdout, stderr: found.missing, status: 0 };
    if !printed.stderr.is_empty() {
        printed.status = 1;
    } else if human && printed.stdout.is_empty() && !request.ignore_not_found {
        let namespaced = !request.all_namespaces && wanted.kinds.iter().all(|(kind, _)| kind.namespaced());
        printed.stderr = match namespaced {
            true => format!("No resources found in {} namespace.\n", request.namespace()),
            false => "No resources found\n".to_owned(),
        };
    }
    let warnings: String = wanted.kinds.iter().map(|(kind, _)| warning(*kind)).collect();
    printed.stderr.insert_str(0, &warnings);
    Ok(printed)
}

impl Get {
    fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }
}

/// The objects that a request selects, by kind, and the errors for missing ones.
struct Found<'w> {
    objects: Vec<(Kind, Vec<&'w Value>)>,
    missing: String,
}

impl<'w> Found<'w> {
    fn collect(request: &Get, wanted: &Wanted, world: &'w World) -> Result<Found<'w>, String> {
        let labels = selector::parse(&request.selector)?;
        let mut found = Found { objects: Vec::new(), missing: String::new() };
        for &(kind, ref names) in &wanted.kinds {
            let here = |object: &&Value| {
                !kind.namespaced() || request.all_namespaces || object.text("metadata.namespace") == request.namespace()
            };
            let mut objects: Vec<&Value> = world.of(kind).filter(here).collect();
            if names.is_empty() {
                let target = Target { kind, group: kind.group(), selectable: Selectable::AnyPath };
                let terms = field_selector::parse(&target, &request.field_selector)?;
                objects
                    .retain(|object| labels.matches_json(object) && terms.iter().all(|term| term.matches_json(object)));
            } else {
                let mut named = Vec::new();
                for name in names {
                    match objects.iter().find(|object| object.text("metadata.name") == *name) {
                        Some(object) => named.push(*object),
                        None if request.ignore_not_found => {}
                        None => found.missing.push_str(&not_found(kind, name)),
                    }
                }
                objects = named;
            }
            found.objects.push((kind, objects));
        }
        Ok(found)
    }

    /// Sorts the objects of each kind by the first value that the path finds. As in kubectl, an
    /// object without a value counts as less than any other object, even than another one without a
    /// value. kubectl's sort algorithm therefore reverses the order of such objects.
    fn sort(&mut self, path: &str) -> Result<(), String> {
        let parsed = Path::parse(path)?;
        for (_, objects) in &mut self.objects {
            let key = |object: &Value| parsed.find(object).map(|found| found.first().map(|key| Value::clone(key)));
            let mut keyed: Vec<(Option<Value>, &Value)> =
                objects.iter().map(|object| Ok((key(object)?, *object))).collect::<Result<_, String>>()?;
            if !keyed.is_empty() && keyed.iter().all(|(key, _)| key.is_none()) {
                let path = path.trim_start_matches('{').trim_end_matches('}');
                return Err(format!("couldn't find any field with path \"{{{path}}}\" in the list of objects"));
            }
            go_sort::sort(&mut keyed, |left, right| match (&left.0, &right.0) {
                (None, _) => true,
                (_, None) => false,
                (Some(left), Some(right)) => go_sort::compare(left, right).is_lt(),
            });
            *objects = keyed.into_iter().map(|(_, object)| object).collect();
        }
        Ok(())
    }

    fn each(&self, print: impl Fn(Kind, &Value) -> String) -> String {
        self.objects.iter().flat_map(|(kind, objects)| objects.iter().map(|object| print(*kind, object))).collect()
    }

    /// Returns the requested object, or a List if several objects may be selected. `None` if the
    /// only requested object does not exist.
    fn whole(&self, wanted: &Wanted) -> Option<Value> {
        let mut all = self.objects.iter().flat_map(|(_, objects)| objects.iter());
        if wanted.single {
            return all.next().map(|object| (*object).clone());
        }
        let items: Vec<Value> = all.map(|object| (*object).clone()).collect();
        Some(json!({"apiVersion": "v1", "items": items, "kind": "List", "metadata": {"resourceVersion": ""}}))
    }

    /// Returns one table per kind, separated by blank lines.
    fn tables(&self, request: &Get, wanted: &Wanted, world: &World) -> String {
        let prefixed = wanted.several || request.show_kind;
        let filled = self.objects.iter().filter(|(_, objects)| !objects.is_empty());
        let tables: Vec<String> = filled
            .map(|(kind, objects)| {
                let mut rows = Vec::with_capacity(objects.len() + 1);
                if !request.no_headers {
                    rows.push(header(*kind, request));
                }
                rows.extend(objects.iter().map(|object| row(*kind, object, request, prefixed, world)));
                table(&rows)
            })
            .collect();
        tables.join("\n")
    }

    fn custom(&self, spec: &str, no_headers: bool) -> Result<String, String> {
        let columns = jsonpath::custom_columns(spec)?;
        let mut rows = Vec::new();
        if !no_headers {
            rows.push(columns.iter().map(|(header, _)| header.clone()).collect());
        }
        for object in self.objects.iter().flat_map(|(_, objects)| objects.iter()) {
            let cell = |path: &Path| match path.find(object)? {
                values if values.is_empty() => Ok("<none>".to_owned()),
                values => Ok(values.iter().map(|value| go_value::shown(value)).collect::<Vec<_>>().join(",")),
            };
            rows.push(columns.iter().map(|(_, path)| cell(path)).collect::<Result<_, String>>()?);
        }
        Ok(custom_table(&rows))
    }
}

fn is_shown(column: &str, request: &Get) -> bool {
    !column.starts_with('+') || request.output == "wide"
}

fn header(kind: Kind, request: &Get) -> Vec<String> {
    let mut cells = Vec::new();
    if request.all_namespaces && kind.namespaced() {
        cells.push("NAMESPACE".to_owned());
    }
    let shown = kind.printer().columns.iter().filter(|column| is_shown(column, request));
    cells.extend(shown.map(|column| column.trim_start_matches('+').to_uppercase()));
    // The column of a label is named after the last part of its key: `ZONE` for
    // `topology.kubernetes.io/zone`.
    cells.extend(request.label_columns.iter().map(|key| key.rsplit('/').next().unwrap_or(key).to_uppercase()));
    if request.show_labels {
        cells.push("LABELS".to_owned());
    }
    cells
}

fn row(kind: Kind, object: &Value, request: &Get, prefixed: bool, world: &World) -> Vec<String> {
    let mut cells = Vec::new();
    if request.all_namespaces && kind.namespaced() {
        cells.push(object.plain("metadata.namespace"));
    }
    let name = cells.len();
    let printer = kind.printer();
    let all = (printer.cells)(object, world).into_iter().zip(printer.columns);
    cells.extend(all.filter(|(_, column)| is_shown(column, request)).map(|(cell, _)| cell));
    // The kind is added only if the name is the first column. For Events, it is the last one.
    if prefixed && printer.columns[0] == "Name" {
        cells[name] = format!("{}/{}", prefix(kind), cells[name]);
    }
    let labels = object.at("metadata.labels");
    cells.extend(request.label_columns.iter().map(|key| labels.get(key).map(plain).unwrap_or_default()));
    if request.show_labels {
        cells.push(super::look::label_set(labels));
    }
    cells
}

/// Formats JSON with an indentation of four spaces, as kubectl does.
fn four_blanks(value: &Value) -> String {
    use serde::Serialize;
    let mut text = Vec::new();
    let formatter = serde_json::ser::PrettyFormatter::with_indent(b"    ");
    let mut serializer = serde_json::Serializer::with_formatter(&mut text, formatter);
    value.serialize(&mut serializer).expect("a JSON value has string keys and finite numbers");
    let text = String::from_utf8(text).expect("JSON is UTF-8");
    // Like Go, escape these three characters, which have a meaning in HTML.
    text.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026") + "\n"
}
