//! The class of each field of the Kubernetes API, as `classes.txt` lists them.

use std::sync::LazyLock;

use clustersim_base::SortedMap;

/// What a change of a field means for a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FieldClass {
    /// The fields of its value have classes of their own.
    Within,
    /// The same, but the removal of the whole value is simulated.
    Optional,
    Simulated,
    /// A check of its own makes the verdict unsure where the value can matter.
    Checked,
    /// It can't affect placement, admission, start or readiness.
    Inert,
    /// Settings that the program reads. The roll-out is simulated, and the program is assumed to
    /// work with them, as with a new image.
    Assumed,
    /// Unknown in an object that exists. A new program is assumed to fit its own manifest.
    Program,
    /// Unknown if a value is changed or removed, since something may use it. Adding one is safe.
    Kept,
    Unknown,
    /// The class of each annotation depends on its key.
    Annotations,
}

static TABLE: LazyLock<SortedMap<(&str, &str), FieldClass>> = LazyLock::new(|| {
    let mut table = SortedMap::new();
    for line in include_str!("classes.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let words: Vec<&str> = line.split(' ').collect();
        let class = match words[1] {
            "within" => FieldClass::Within,
            "optional" => FieldClass::Optional,
            "simulated" => FieldClass::Simulated,
            "checked" => FieldClass::Checked,
            "inert" => FieldClass::Inert,
            "assumed" => FieldClass::Assumed,
            "program" => FieldClass::Program,
            "kept" => FieldClass::Kept,
            "unknown" => FieldClass::Unknown,
            "annotations" => FieldClass::Annotations,
            other => panic!("classes.txt has the unknown class {other}"),
        };
        for (of, field) in words[0].split(',').flat_map(|of| words[2..].iter().map(move |field| (of, *field))) {
            assert!(table.insert((of, field), class).is_none(), "classes.txt has {of}.{field} twice");
        }
    }
    table
});

/// `None` if the table lacks the field. Users don't write `status`.
pub fn of_field(of: &str, field: &str) -> Option<FieldClass> {
    let is_fixed = ["apiVersion", "kind", "status"].contains(&field);
    TABLE.get(&(of, field)).copied().or(is_fixed.then_some(FieldClass::Inert))
}

/// Annotations that the simulated components read or write, or that only describe an object.
const HARMLESS: [&str; 18] = [
    "app.kubernetes.io",
    "argocd.argoproj.io",
    "batch.kubernetes.io",
    "cluster-autoscaler.kubernetes.io",
    "clustersim.io",
    "config.kubernetes.io",
    "controller.kubernetes.io",
    "deployment.kubernetes.io",
    "deprecated.daemonset.template.generation",
    "helm.sh",
    "karpenter.sh",
    "kubectl.kubernetes.io",
    "kubernetes.io/change-cause",
    "kubernetes.io/description",
    "prometheus.io",
    "pv.kubernetes.io",
    "storageclass.kubernetes.io",
    "volume.kubernetes.io",
];

/// The domains of programs that act on annotations: kubelets, runtimes, network plugins, cloud
/// controllers and injectors of sidecars.
const ACTIVE: [&str; 18] = [
    "kubernetes.io",
    "k8s.io",
    "cncf.io",
    "cri-o.io",
    "projectcalico.org",
    "cilium.io",
    "amazonaws.com",
    "google.com",
    "gke.io",
    "azure.com",
    "istio.io",
    "linkerd.io",
    "hashicorp.com",
    "dapr.io",
    "cert-manager.io",
    "k8s.aws",
    "konghq.com",
    "haproxy.org",
];

/// Words in the annotations of ingress controllers that tune a route, and don't decide where it
/// leads or who may use it.
const TUNING: [&str; 4] = ["timeout", "body-size", "buffer", "keepalive"];

pub fn of_annotation(key: &str) -> FieldClass {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_in =
        |known: &&str| key == *known || domain.strip_suffix(known).is_some_and(|it| it.is_empty() || it.ends_with('.'));
    if key.starts_with("checksum") || HARMLESS.iter().any(is_in) {
        FieldClass::Inert
    } else if ACTIVE.iter().any(is_in) && !(domain.contains("ingress") && TUNING.iter().any(|it| key.contains(it))) {
        FieldClass::Unknown
    } else {
        FieldClass::Assumed
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::SortedSet;
    use clustersim_manifest::upstream::Type;
    use clustersim_objects::Kind;

    use super::*;

    /// Visits the fields that a comparison of two objects of this type can reach.
    fn visit(of: Type, seen: &mut SortedSet<(&'static str, &'static str)>) {
        for (field, inner) in of.fields() {
            let is_nested = matches!(of_field(of.name(), field), Some(FieldClass::Within | FieldClass::Optional));
            if seen.insert((of.name(), field)) && is_nested {
                visit(inner.unwrap_or_else(|| panic!("{}.{field} has no fields", of.name())), seen);
            }
        }
    }

    fn fields(kinds: impl Iterator<Item = Kind>) -> SortedSet<(&'static str, &'static str)> {
        let mut seen = SortedSet::new();
        kinds.for_each(|kind| visit(Type::named(kind.api_version(), kind.name()), &mut seen));
        seen
    }

    #[test]
    fn every_field_of_the_workload_kinds_and_the_pod_template_has_a_class() {
        let all = fields(Kind::MODELLED.into_iter().filter(|kind| kind.is_workload() || *kind == Kind::Pod));
        let lacking: Vec<_> = all.iter().filter(|(of, field)| of_field(of, field).is_none()).collect();
        assert!(lacking.is_empty(), "add these fields to classes.txt: {lacking:?}");
        assert!(all.contains(&("Probe", "httpGet")) && all.contains(&("CronJobSpec", "timeZone")));
    }

    #[test]
    fn the_table_has_only_fields_that_exist() {
        let all = fields(Kind::MODELLED.into_iter());
        let wrong: Vec<_> = TABLE.keys().filter(|field| !all.contains(*field)).collect();
        assert!(wrong.is_empty(), "{wrong:?}");
    }

    #[test]
    fn annotations_are_classed_by_their_domain() {
        for (key, class) in [
            ("checksum/config", FieldClass::Inert),
            ("meta.helm.sh/release-name", FieldClass::Inert),
            ("container.apparmor.security.beta.kubernetes.io/web", FieldClass::Unknown),
            ("sidecar.istio.io/inject", FieldClass::Unknown),
            ("notistio.io/inject", FieldClass::Assumed),
            ("team", FieldClass::Assumed),
        ] {
            assert_eq!(of_annotation(key), class, "{key}");
        }
    }
}
