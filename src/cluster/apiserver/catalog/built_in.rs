//! The resources of kube-apiserver with its default settings, and those of metrics-server. The
//! deprecated `componentstatuses` is left out.
//!
//! `built_in.txt` lists them in the order of discovery. A line is a group and version, or an
//! indented kind with its `/subresources`, `@categories` and the `+marks` of its [`Storage`].
//! Plural, scope and short names come from the [`Kind`], and the table of types says which releases
//! serve it.

use std::sync::{Arc, OnceLock};

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
use clustersim_objects::Kind;
use clustersim_objects::kinds::data::guess_plural;

use super::{Backing, Resource, Storage, Subresource};

pub(super) const ALL_VERBS: &[&str] =
    &["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
const NAMESPACE_VERBS: &[&str] = &["create", "delete", "get", "list", "patch", "update", "watch"];
const CREATE: &[&str] = &["create"];
const EDIT: &[&str] = &["get", "patch", "update"];
/// The kind of the reviews, which have none of their own.
const NEVER_STORED: Kind = Kind::of_data("Binding");

pub(super) fn resources(release: KubernetesVersion) -> &'static Arc<[Resource]> {
    static ALL: [OnceLock<Arc<[Resource]>>; KubernetesVersion::ALL.len()] = [const { OnceLock::new() }; _];
    ALL[release as usize].get_or_init(|| {
        let (mut all, mut api_version) = (Vec::new(), "");
        for line in include_str!("built_in.txt").lines() {
            match line.strip_prefix("  ") {
                Some(words) => all.push(resource(release, api_version, words)),
                None => api_version = line,
            }
        }
        all.retain(|resource| resource.kind.is_served_in(release));
        if !release.has(ReleaseRule::StableMetrics) {
            all.retain(|resource| resource.api_version != *"metrics.k8s.io/v1");
        }
        all.into()
    })
}

fn resource(release: KubernetesVersion, api_version: &str, line: &'static str) -> Resource {
    let name = line.split(' ').next().unwrap_or_default();
    let marked = |mark: char| line.split(' ').filter_map(move |word| word.strip_prefix(mark));
    let (kind, backing, verbs): (_, _, &[&str]) = match (name, Kind::from_name(name)) {
        ("Binding", _) => (Kind::Pod, Backing::Binding, CREATE),
        ("NodeMetrics", _) => (Kind::Node, Backing::Metrics, &["get", "list"]),
        ("PodMetrics", _) => (Kind::Pod, Backing::Metrics, &["get", "list"]),
        ("Namespace", _) => (Kind::Namespace, Backing::Stored, NAMESPACE_VERBS),
        (_, Some(kind)) => (kind, Backing::Stored, ALL_VERBS),
        (_, None) => (NEVER_STORED, Backing::Review, CREATE),
    };
    let is_action = matches!(backing, Backing::Binding | Backing::Review);
    let short_names = if backing == Backing::Stored { kind.names().short } else { &[] };
    Resource {
        release,
        kind,
        backing,
        api_version: Name::new(api_version),
        plural: if is_action { guess_plural(name).into() } else { Name::new(kind.resource()) },
        singular: if backing == Backing::Metrics { Name::default() } else { name.to_lowercase().into() },
        kind_name: Name::new(name),
        list_kind: format!("{name}List").into(),
        short_names: short_names.iter().copied().map(Name::new).collect(),
        categories: marked('@').map(Name::new).collect(),
        namespaced: if backing == Backing::Review { line.ends_with(" namespaced") } else { kind.namespaced() },
        verbs,
        subresources: marked('/').map(|part| subresource(name, part)).collect(),
        storage: storage(line),
        custom: None,
    }
}

pub(super) fn storage(marks: &str) -> Storage {
    let has = |mark: &str| marks.split(' ').any(|word| word == mark);
    let number = |mark: &str| marks.split(' ').find_map(|word| word.strip_prefix(mark)?.parse().ok());
    Storage {
        is_created_by_replace: has("+put-creates"),
        needs_version: has("+needs-version"),
        counts_generations: has("+generations"),
        orphans_by_default: has("+orphans"),
        ignores_policy: has("+no-gc"),
        label_checks: number("+labels=").unwrap_or(4),
        metadata_checks: number("+metadata=").unwrap_or(2),
    }
}

/// The subresource with this name of the kind `of`.
pub(super) fn subresource(of: &str, name: &'static str) -> Subresource {
    const STREAM: &[&str] = &["create", "get"];
    const PROXY: &[&str] = &["create", "delete", "get", "patch", "update"];
    let (api_version, kind_name, verbs): (_, _, &[&str]) = match (name, of) {
        ("scale", _) => (Some("autoscaling/v1"), Some("Scale"), EDIT),
        ("eviction", _) => (Some("policy/v1"), Some("Eviction"), CREATE),
        ("token", _) => (Some("authentication.k8s.io/v1"), Some("TokenRequest"), CREATE),
        ("binding", _) => (None, Some("Binding"), CREATE),
        ("attach", _) => (None, Some("PodAttachOptions"), STREAM),
        ("exec", _) => (None, Some("PodExecOptions"), STREAM),
        ("portforward", _) => (None, Some("PodPortForwardOptions"), STREAM),
        ("proxy", "Node") => (None, Some("NodeProxyOptions"), PROXY),
        ("proxy", "Pod") => (None, Some("PodProxyOptions"), PROXY),
        ("proxy", _) => (None, Some("ServiceProxyOptions"), PROXY),
        ("finalize", _) => (None, None, &["update"]),
        ("log", _) => (None, None, &["get"]),
        _ => (None, None, EDIT),
    };
    Subresource { name, api_version, kind_name, verbs }
}
