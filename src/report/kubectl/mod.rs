//! Reproduces the output of `kubectl get` and `kubectl describe` byte for byte.
//!
//! The input is a request ([`get::Get`] or [`describe::Describe`]) and a [`World`], which consists
//! of objects as the API serves them and the current time. The result ([`Printed`]) contains
//! standard output, standard error and the exit status. The output is that of kubectl 1.32 with an
//! API server 1.36, as recorded in `tests/kubectl/`. Each kind formats its own table cells and
//! pages (`objects::print`).
//!
//! Not supported: watches, and `--chunk-size`, which does not change the output. No input causes a
//! panic.

pub mod describe;
pub mod get;
pub mod go_template;
pub mod go_value;
pub mod jsonpath;
pub mod resources;
pub mod table;

use clustersim_base::SortedSet;
use clustersim_objects::Kind;
pub use clustersim_objects::print::{Instant, World, age, go_sort, look};
pub use describe::Describe;
pub use get::Get;

/// The output of a command.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Printed {
    pub stdout: String,
    pub stderr: String,
    /// The exit status: 0 or 1.
    pub status: u8,
}

impl Printed {
    /// Returns the output for an invalid command.
    fn refused(message: &str) -> Printed {
        Printed { stdout: String::new(), stderr: format!("error: {message}\n"), status: 1 }
    }
}

/// The objects that a command names, for example `pods`, `pods web-1 web-2`, `deploy,rs`, `po/web-1
/// svc/web` or `all`.
struct Wanted {
    /// Each kind with the names of its objects. An empty list of names selects all objects.
    kinds: Vec<(Kind, Vec<String>)>,
    /// Whether there are several kinds. Names are then printed with their kind.
    several: bool,
    /// Whether exactly one object is named.
    single: bool,
}

impl Wanted {
    fn parse(words: &[String], all_namespaces: bool, world: &World) -> Result<Wanted, String> {
        let find = |word: &str| {
            resources::find(word, world).ok_or_else(|| format!("the server doesn't have a resource type \"{word}\""))
        };
        let by_name = "a resource cannot be retrieved by name across all namespaces";
        let Some(first) = words.first() else {
            return Err("You must specify the type of resource to get".to_owned());
        };
        let mut kinds: Vec<(Kind, Vec<String>)> = Vec::new();
        if first.contains('/') {
            for word in words {
                let Some((word, name)) = word.split_once('/') else {
                    return Err("there is no need to specify a resource type as a separate argument when passing arguments in resource/name \
                                form (e.g. 'kubectl get resource/<resource_name>' instead of 'kubectl get resource resource/<resource_name>'"
                        .to_owned());
                };
                let kind = find(word)?;
                match kinds.last_mut() {
                    Some((last, names)) if *last == kind => names.push(name.to_owned()),
                    _ => kinds.push((kind, vec![name.to_owned()])),
                }
            }
            if all_namespaces {
                return Err(by_name.to_owned());
            }
        } else {
            let names = &words[1..];
            for kind in first.split(',').filter(|kind| !kind.is_empty()) {
                if kind == "all" {
                    kinds.extend(resources::all().into_iter().map(|kind| (kind, Vec::new())));
                } else {
                    kinds.push((find(kind)?, names.to_vec()));
                }
            }
            if all_namespaces && !names.is_empty() {
                return Err(by_name.to_owned());
            }
        }
        let distinct: SortedSet<Kind> = kinds.iter().map(|(kind, _)| *kind).collect();
        let single = kinds.len() == 1 && kinds[0].1.len() == 1;
        Ok(Wanted { several: distinct.len() > 1, single, kinds })
    }
}

/// The API server's warning for a request of this kind.
fn warning(kind: Kind) -> &'static str {
    match kind.name() {
        "Endpoints" => "Warning: v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice\n",
        _ => "",
    }
}

/// The API server's error for an object that doesn't exist.
fn not_found(kind: Kind, name: &str) -> String {
    format!("Error from server (NotFound): {} \"{name}\" not found\n", kind.qualified_resource())
}
