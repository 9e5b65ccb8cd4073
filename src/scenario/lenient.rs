//! Checks objects that a real API server has stored. Their cluster may be older or newer than the
//! simulator, and a tool may have overwritten values, so a wrong value is removed, not refused.

use clustersim_objects::resource::ManifestChecker;
use clustersim_objects::{Kind, Meta};
use serde::de::DeserializeOwned;

use clustersim_manifest::upstream::Type;
use clustersim_manifest::{InputError, Node, Path, Pruned, check};

/// The paths of the fields that Kubernetes' type of the kind doesn't have.
pub fn unknown_fields(kind: Kind, object: &serde_json::Value) -> Vec<Path> {
    Checker::run(kind, object).unknown
}

/// The object without the values that the types of its kind can't hold, and an error for each.
pub fn without_wrong_values(kind: Kind, object: &serde_json::Value) -> (serde_json::Value, Vec<InputError>) {
    let checker = Checker::run(kind, object);
    (checker.tree.root.to_json(), checker.removed)
}

struct Checker {
    tree: Pruned,
    unknown: Vec<Path>,
    removed: Vec<InputError>,
}

impl Checker {
    fn run(kind: Kind, object: &serde_json::Value) -> Checker {
        let mut checker =
            Checker { tree: Pruned::new(Node::from_json(object)), unknown: Vec::new(), removed: Vec::new() };
        kind.check_manifest(&mut checker);
        checker.ours::<Meta>(Some("metadata"));
        checker
    }
}

impl ManifestChecker for Checker {
    fn upstream(&mut self, api_version: &str, kind: &str) -> bool {
        let upstream = Type::named(api_version, kind);
        self.tree.root = upstream.as_applied(&self.tree.root);
        let (removed, unknown) =
            check::read(&|value| upstream.check(value), "", &mut self.tree, None, &Path::default());
        self.removed.extend(removed);
        self.unknown.extend(unknown.into_iter().map(|field| field.path));
        true
    }

    fn ours<T: DeserializeOwned>(&mut self, part: Option<&'static str>) {
        self.removed.extend(check::read(&check::is_a::<T>, "", &mut self.tree, part, &Path::default()).0);
    }

    fn is_of_version(&self, api_version: &str) -> bool {
        self.tree.root.get("apiVersion").and_then(Node::as_str) == Some(api_version)
    }
}
