//! The patches as a component for Kustomize.
//!
//! Kustomize applies components before the `namespace`, `namePrefix` and `nameSuffix` of their
//! overlay, and says nothing if a target matches no object. So a target lists all names that the
//! object may have at that time, apart from those that could be another object's.

use clustersim_objects::{Key, Object};
use serde_json::{Value, json};

use super::patches::Patch;

pub(super) fn text(patches: &[Patch]) -> String {
    let mut resources = String::new();
    let mut targets = String::new();
    for Patch { file, is_new, target, .. } in patches {
        if *is_new {
            resources +=
                "# A namePrefix or nameSuffix renames this object. If apply.sh has created it, delete that copy.\n";
            resources += &format!("- {file}\n");
        } else {
            if target["name"].as_str().is_some_and(|name| name.contains('|')) {
                targets += "# The object may have a shorter name in your base. Delete the names of other objects.\n";
            }
            targets += &format!("- path: {file}\n  target: {target}\n");
        }
    }
    format!("apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources:\n{resources}patches:\n{targets}")
}

pub(super) fn target<'k>(manifest: &Object, all: impl Iterator<Item = &'k Key>) -> Value {
    let object = &manifest.key();
    let others = Vec::from_iter(all.filter(|it| *it != object && it.kind() == object.kind()).map(Key::name));
    let names = if has_its_own_name(manifest) { vec![object.name()] } else { earlier_names(object.name(), &others) };
    // Kustomize reads the name as a regular expression.
    let names = Vec::from_iter(names.iter().map(|name| name.replace('.', "[.]")));
    let name = if let [only] = &names[..] { only.clone() } else { format!("({})", names.join("|")) };
    let mut target = json!({ "kind": object.kind().name(), "name": name });
    if others.contains(&object.name()) {
        target["namespace"] = object.namespace().into();
    }
    target
}

/// Whether a container or a label of the pods has the whole name. These get no prefix or suffix.
fn has_its_own_name(object: &Object) -> bool {
    let containers = object.pod_spec().into_iter().flat_map(|spec| &spec.containers).map(|container| &container.name);
    let labels = ["app", "app.kubernetes.io/name"].into_iter().filter_map(|label| object.pod_labels()?.get(label));
    containers.chain(labels).any(|name| *name == object.meta().name)
}

/// A name, and what is left of it without each prefix and suffix that a hyphen sets off.
fn earlier_names<'n>(name: &'n str, others: &[&str]) -> Vec<&'n str> {
    let hyphens = || name.match_indices('-').map(|(at, _)| at);
    let mut names = vec![name];
    for start in [0].into_iter().chain(hyphens().map(|at| at + 1)) {
        for end in hyphens().chain([name.len()]).filter(|end| *end > start) {
            let (prefix, core, suffix) = (&name[..start], &name[start..end], &name[end..]);
            // An object with the same prefix and suffix has another core, or another namespace.
            let may_be_its_core = |other: &&str| {
                let has_core = format!("-{other}-").contains(&format!("-{core}-"));
                has_core && (*other == core || !other.starts_with(prefix) || !other.ends_with(suffix))
            };
            if !names.contains(&core) && !others.iter().any(may_be_its_core) {
                names.push(core);
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn under_any_prefix_and_suffix_a_target_matches_its_object_and_no_other() {
        let cores = ["web", "web-admin", "admin-web", "admin", "web-cache", "cache"];
        for (prefix, suffix) in [("", ""), ("prod-", ""), ("", "-v2"), ("eu-prod-", "-v2")] {
            let names = cores.map(|core| format!("{prefix}{core}{suffix}"));
            for (core, name) in cores.iter().zip(&names) {
                let others = Vec::from_iter(names.iter().filter(|it| *it != name).map(String::as_str));
                let mut matched = earlier_names(name, &others);
                matched.retain(|it| cores.contains(it) || others.contains(it));
                assert_eq!(matched, [*core], "{name}");
            }
        }
    }

    #[test]
    fn the_base_of_two_overlays_is_no_target() {
        assert!(!earlier_names("prod-web", &["staging-web"]).contains(&"web"));
    }
}
