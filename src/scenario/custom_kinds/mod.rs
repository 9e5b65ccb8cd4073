//! The table that says what custom kinds stand for. The YAML files beside this one have the
//! shipped rows, and `docs/reference/custom-kinds.md` their format.
//!
//! A *stand-in* is a built-in object that a row gives. It is made before any run.

mod fields;
mod rollouts;
mod row;
mod templates;

use std::sync::{Arc, LazyLock};

use clustersim_base::words::some_of;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Concern, InputError, Node, Warning};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::plan::imported::CustomController;
use serde_json::Value;

use crate::Loaded;
use crate::manifest_files::ManifestFile;
pub use fields::{Mismatch, mismatches};
pub(crate) use rollouts::ROLLOUT;
use rollouts::link_rollouts;
pub use row::{CustomReference, FieldClass, Named, Row, Sealed};
pub use templates::has_pod_template;

/// The annotation of a stand-in. It has `KIND.GROUP/NAME` of the custom object.
pub const STANDS_FOR: &str = "clustersim.io/stands-for";

type Rows = SortedMap<String, Arc<Row>>;

static SHIPPED: LazyLock<Rows> = LazyLock::new(|| {
    let read = |(file, text): (&str, &str)| {
        row::read(file, text.as_bytes()).unwrap_or_else(|error| panic!("a shipped row is wrong: {error}"))
    };
    [
        ("table.yaml", include_str!("table.yaml")),
        ("operators.yaml", include_str!("operators.yaml")),
        ("secrets.yaml", include_str!("secrets.yaml")),
        ("routes.yaml", include_str!("routes.yaml")),
        ("gitops.yaml", include_str!("gitops.yaml")),
    ]
    .into_iter()
    .flat_map(read)
    .collect()
});

/// The user's rows, which take precedence, and the shipped ones.
#[derive(Clone, Default)]
pub struct CustomKinds {
    own: Rows,
    /// Whether [`CustomKinds::add_stand_ins`] adds none.
    is_off: bool,
    /// Whether real controllers may connect. JobSets and LeaderWorkerSets are then left to them.
    pub(crate) has_controllers: bool,
}

impl std::fmt::Debug for CustomKinds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.own.keys()).finish()
    }
}

/// `KIND.GROUP`
pub fn qualified_kind(manifest: &Node) -> String {
    let text = |field| manifest.get(field).and_then(Node::as_str).unwrap_or_default();
    format!("{}.{}", text("kind"), text("apiVersion").rsplit_once('/').map_or("", |(group, _)| group))
}

/// Whether a manifest may have a row. Most are of the core group or of `apps`, and need no table.
pub(crate) fn is_custom(manifest: &Node) -> bool {
    manifest.get("apiVersion").and_then(Node::as_str).is_some_and(|version| version.contains('.'))
}

/// Whether a shipped kind of this name, in any group, points to manifests.
pub fn is_pointer_kind(name: &str) -> bool {
    SHIPPED.iter().any(|(kind, row)| row.is_pointer() && kind.split('.').next() == Some(name))
}

/// Whether a kind belongs to a public project, and so not to the user. `kind` is `KIND.GROUP`.
pub fn is_published(kind: &str) -> bool {
    SHIPPED.contains_key(kind) || kind.split_once('.').is_some_and(|(_, group)| fields::has_group(group))
}

/// Whether a shipped kind has namespaces. `kind` is `KIND.GROUP`.
pub fn is_namespaced(kind: &str) -> Option<bool> {
    SHIPPED.contains_key(kind).then(|| !row::is_cluster_wide(kind))
}

/// The warning about an object that is only stored, if a real cluster probably runs pods for it.
pub(crate) fn missing_pods(kind: Kind, object: &Value) -> Option<String> {
    // The other built-in kinds, such as PodTemplate, are known to start no pod.
    if !kind.is_custom() && !kind.is_workload() {
        return None;
    }
    let name = kind.qualified_name();
    if has_pod_template(&name, object) {
        Some(format!("{name} has no simulated behaviour: the pods of its template don't exist"))
    } else if kind.is_custom() && may_run_pods(&name, object) {
        Some(format!("{name} has no simulated behaviour: its replicas don't exist"))
    } else {
        None
    }
}

/// Whether the controller of a custom object probably runs pods for it. `kind` is `KIND.GROUP`.
fn may_run_pods(kind: &str, object: &Value) -> bool {
    /// Deeper fields are mostly the patterns of policies, or the values of charts.
    const DEPTH: usize = 3;
    SHIPPED.get(kind).map_or_else(|| describes_pods(&object["spec"], DEPTH), |row| row.runs_pods(object))
}

fn describes_pods(spec: &Value, depth: usize) -> bool {
    const FIELDS: [&str; 12] = [
        "clusterSize",
        "containers",
        "image",
        "instances",
        "nodeSets",
        "numberOfInstances",
        "podTemplate",
        "replicaCount",
        "replicas",
        "tolerations",
        "volumeClaimTemplate",
        "volumeClaimTemplates",
    ];
    let is_sign = |(name, value): &(&str, &Value)| {
        FIELDS.contains(name)
            || (["count", "members", "size"].contains(name) && value.is_u64())
            || value.has("requests.cpu")
            || (depth > 1 && describes_pods(value, depth - 1))
    };
    spec.pairs("").iter().any(is_sign) || spec.list("").iter().any(|item| describes_pods(item, depth))
}

/// `KIND.GROUP/NAME` of the custom object, if the manifest is its stand-in.
pub fn stands_for(manifest: &Node) -> Option<&str> {
    manifest.at("metadata.annotations")?.get(STANDS_FOR)?.as_str()
}

/// The kind, namespace and name of a manifest.
pub fn identity(manifest: &Node) -> [String; 3] {
    let text = |path| manifest.at(path).and_then(Node::as_str).unwrap_or_default().to_owned();
    [qualified_kind(manifest), text("metadata.namespace"), text("metadata.name")]
}

impl CustomKinds {
    pub fn read(files: &[String]) -> Result<CustomKinds, Vec<InputError>> {
        let mut rows = Rows::new();
        for file in files {
            let own = crate::read_file(file, file.as_ref()).and_then(|text| row::read(file, &text));
            rows.extend(own.map_err(|error| vec![error])?);
        }
        Ok(CustomKinds { own: rows, ..CustomKinds::default() })
    }

    /// Whether the user has given rows.
    pub fn has_own_rows(&self) -> bool {
        !self.own.is_empty()
    }

    /// The same for a cluster to which real controllers may connect. It gets stand-ins only if the
    /// user has given rows.
    pub fn for_real_controllers(self) -> CustomKinds {
        CustomKinds { is_off: !self.has_own_rows(), has_controllers: true, ..self }
    }

    /// `kind` is `KIND.GROUP`.
    pub fn row(&self, kind: &str) -> Option<&Row> {
        self.own.get(kind).or_else(|| SHIPPED.get(kind)).map(|row| &**row)
    }

    /// The stand-ins of a manifest. The error says why its row does not fit it.
    pub fn stand_ins(&self, manifest: &Node) -> Result<Vec<Node>, String> {
        if !is_custom(manifest) {
            return Ok(Vec::new());
        }
        let kind = qualified_kind(manifest);
        let Some(row) = self.row(&kind) else { return Ok(Vec::new()) };
        let object = manifest.to_json();
        let mut all = Vec::new();
        for mut stand_in in row.gives(&object)? {
            let meta = &mut stand_in["metadata"];
            for field in ["name", "namespace"] {
                if meta[field].is_null() {
                    meta[field] = object["metadata"][field].clone();
                }
            }
            meta["annotations"][STANDS_FOR] = format!("{kind}/{}", object.text("metadata.name")).into();
            all.push(Node { place: manifest.place, ..Node::from_json(&crate::without_nulls(stand_in)) });
        }
        Ok(all)
    }

    /// For each of the `manifests`, its stand-ins that are not among them already. It first links
    /// the Rollouts, also to the `earlier` manifests. `is_needless` is called with a custom object
    /// and one of its stand-ins.
    pub fn missing_stand_ins(
        &self,
        mut manifests: Vec<&mut Node>,
        mut earlier: Vec<Node>,
        is_needless: &dyn Fn(&Node, &Node) -> bool,
    ) -> Vec<Result<Vec<Node>, String>> {
        link_rollouts(manifests.iter_mut().map(|manifest| &mut **manifest).chain(&mut earlier).collect());
        let mut known: SortedSet<_> = manifests.iter().map(|manifest| identity(manifest)).collect();
        let mut all = Vec::new();
        for manifest in manifests {
            let mut made = self.stand_ins(manifest);
            if let Ok(stand_ins) = &mut made {
                stand_ins.retain(|stand_in| !is_needless(manifest, stand_in) && known.insert(identity(stand_in)));
            }
            all.push(made);
        }
        all
    }

    /// Adds the [missing stand-ins](CustomKinds::missing_stand_ins) at the end of their files.
    pub(crate) fn add_stand_ins(
        &self,
        files: &mut [&mut ManifestFile],
        earlier: Vec<Node>,
        is_needless: &dyn Fn(&Node, &Node) -> bool,
    ) {
        if self.is_off {
            return;
        }
        let manifests = files.iter_mut().flat_map(|file| file.objects_mut()).collect();
        let mut made = self.missing_stand_ins(manifests, earlier, is_needless).into_iter();
        for file in files {
            let places = Vec::from_iter(file.objects().map(|object| object.place));
            for (place, result) in places.into_iter().zip(&mut made) {
                match result {
                    Ok(stand_ins) => file.documents.extend(stand_ins),
                    Err(why) => file.warnings.push(Warning {
                        concern: Concern::Mistake,
                        file: file.shown.clone(),
                        place,
                        path: String::new(),
                        message: format!("the row of this kind does not fit it: {why}"),
                    }),
                }
            }
        }
    }
}

/// Gives a generated StatefulSet the claims of its `first` version. It would refuse other claims,
/// but an operator resizes its own.
pub fn keep_claims(stand_in: &mut Node, first: &Value) {
    const CLAIMS: &str = "spec.volumeClaimTemplates";
    let path = clustersim_manifest::parse_path(CLAIMS).expect("the path is valid");
    _ = clustersim_manifest::set(stand_in, &path, Node::from_json(&first.list(CLAIMS).into()));
}

/// Whether a cluster has the real object of a stand-in, or the real pods of its custom object.
pub fn is_in_cluster(plan: &Plan, stand_in: &Node, namespace: &str) -> bool {
    let controllers = plan.imported.as_ref().map_or(&[][..], |imported| &imported.knowledge.custom_controllers);
    is_among(plan.manifests(), controllers, stand_in, namespace)
}

/// Like [`is_in_cluster`], for the parts of a cluster that has no plan yet.
pub(crate) fn is_among<'a>(
    mut objects: impl Iterator<Item = &'a Object>,
    controllers: &[CustomController],
    stand_in: &Node,
    namespace: &str,
) -> bool {
    let json = stand_in.to_json();
    let namespace = json["metadata"]["namespace"].as_str().unwrap_or(namespace);
    let (kind, name) = json["metadata"]["annotations"][STANDS_FOR].text("").split_once('/').unwrap_or_default();
    let mut owners = controllers.iter().map(|it| &it.owner);
    let has_pods = Kind::from_name(json.text("kind"))
        .is_some_and(|it| it.is_workload() || it == Kind::PodDisruptionBudget)
        && owners.any(|it| kind.split('.').next() == Some(&it.kind) && it.namespace == namespace && it.name == name);
    has_pods
        || objects.any(|it| {
            it.kind().name() == json.text("kind")
                && it.meta().namespace == *namespace
                && it.meta().name == *json.text("metadata.name")
                && it.meta().annotation(STANDS_FOR).is_none()
        })
}

/// How far the stand-ins in a plan cover the objects of a custom kind.
pub enum Coverage {
    /// An object has pods that its row does not describe.
    LacksPods,
    /// An object has no stand-in.
    Incomplete,
    /// Each object has stand-ins. These are the objects, as `KIND.GROUP/NAME`.
    Complete(SortedSet<String>),
}

impl Coverage {
    /// `kind` is `KIND.GROUP`.
    pub fn of(plan: &Plan, kinds: &CustomKinds, kind: &str) -> Coverage {
        let sources: SortedSet<String> =
            plan.manifests().filter_map(|it| Some(it.meta().annotation(STANDS_FOR)?.to_string())).collect();
        let objects =
            Vec::from_iter(plan.manifests().filter(|it| it.kind().is_custom() && it.kind().qualified_name() == kind));
        let names = SortedSet::from_iter(objects.iter().map(|it| format!("{kind}/{}", it.meta().name)));
        if kinds.row(kind).is_some_and(|row| objects.iter().any(|object| row.lacks_pods(&object.to_json()))) {
            Coverage::LacksPods
        } else if names.is_empty() || names.iter().any(|name| !sources.contains(name)) {
            Coverage::Incomplete
        } else {
            Coverage::Complete(names)
        }
    }
}

/// Replaces the warnings that a kind has no behaviour, if all its objects have stand-ins.
pub(crate) fn name_stand_ins(loaded: &mut Loaded, kinds: &CustomKinds) {
    let (warnings, assumptions) = without_covered(&loaded.plan, std::mem::take(&mut loaded.warnings), kinds);
    loaded.warnings = warnings;
    loaded.assumptions.extend(assumptions);
}

/// Returns the warnings that the stand-ins leave, and the assumptions that replace the others.
pub(crate) fn without_covered(plan: &Plan, all: Vec<Warning>, kinds: &CustomKinds) -> (Vec<Warning>, Vec<Warning>) {
    let mut warnings = Vec::new();
    let mut assumptions = Vec::new();
    for warning in all {
        let (Concern::Workload(kind) | Concern::CustomKind(kind)) = &warning.concern else {
            warnings.push(warning);
            continue;
        };
        match Coverage::of(plan, kinds, kind) {
            Coverage::LacksPods => {
                let message = format!("{kind} has pods that its row does not describe");
                warnings.push(Warning { concern: Concern::Workload(kind.clone()), message, ..warning });
            }
            Coverage::Incomplete => warnings.push(warning),
            Coverage::Complete(names) => {
                let message = format!("built-in objects stand for {}", some_of(names.into_iter()));
                assumptions.push(Warning { concern: Concern::Other, message, ..warning });
            }
        }
    }
    (warnings, assumptions)
}

/// The paths of the values that differ, without the positions in lists.
pub fn changed_paths(path: &str, old: &Value, new: &Value, found: &mut SortedSet<String>) {
    if old == new {
        return;
    }
    let are = |is_like: fn(&Value) -> bool| [old, new].iter().all(|it| is_like(it) || it.is_null());
    let keys: SortedSet<&str> = [old, new].iter().flat_map(|it| it.pairs("")).map(|(key, _)| key).collect();
    if are(Value::is_object) && !keys.is_empty() {
        for key in keys {
            changed_paths(format!("{path}.{key}").trim_start_matches('.'), &old[key], &new[key], found);
        }
    } else if are(Value::is_array) {
        for index in 0..old.list("").len().max(new.list("").len()) {
            changed_paths(path, &old[index], &new[index], found);
        }
    } else {
        found.insert(path.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// What a row gives, creates and needs for an object `a` with this spec.
    fn summary(kind: &str, spec: &str) -> String {
        let spec =
            clustersim_manifest::parse("", spec.as_bytes(), clustersim_manifest::Syntax::Yaml).unwrap()[0].to_json();
        let row = &SHIPPED[kind];
        let object = json!({ "metadata": { "name": "a" }, "spec": spec });
        let mut words = Vec::new();
        for given in row.gives(&object).unwrap() {
            words.extend(given.pairs("stringData").iter().map(|(key, _)| format!(".{key}")));
        }
        words.extend(row.creates(&object).unwrap().iter().map(|it| format!("+{}", it.name)));
        words.extend(
            row.needs(&object).unwrap().into_iter().map(|it| format!("{}:{}", it.name, it.entry.unwrap_or_default())),
        );
        words.join(" ")
    }

    #[test]
    fn shipped_rows_fit_usual_objects() {
        const EXTERNAL: &str = "ExternalSecret.external-secrets.io";
        for (kind, spec, expected) in [
            (EXTERNAL, "data: [{ secretKey: k, remoteRef: { key: r } }]", ".k +a"),
            (EXTERNAL, "dataFrom: [{}]", "+a"),
            (EXTERNAL, "{ dataFrom: [{}], target: { name: b, template: { data: { t: x } } } }", ".t +b"),
            ("Certificate.cert-manager.io", "secretName: b", ".ca.crt .tls.crt .tls.key +b"),
            ("SopsSecret.isindir.github.com", "secretTemplates: [{ name: b, stringData: { k: x } }]", ".k"),
            ("VaultStaticSecret.secrets.hashicorp.com", "destination: { name: b, create: true }", "+b"),
            ("VaultStaticSecret.secrets.hashicorp.com", "destination: { name: b }", "b:"),
            (EXTERNAL, "target: { creationPolicy: Merge }", "a:"),
            ("DopplerSecret.secrets.doppler.com", "managedSecret: { name: b }", "+b"),
            (
                "Kafka.kafka.strimzi.io",
                "a: b",
                "+a-kafka-bootstrap +a-kafka-brokers +a-cluster-ca-cert +a-clients-ca-cert +a-cluster-ca +a-clients-ca",
            ),
            ("Gateway.gateway.networking.k8s.io", "listeners: [{}, { tls: { certificateRefs: [{ name: b }] } }]", "b:"),
            (
                "IngressRoute.traefik.io",
                "routes: [{ services: [{ name: b, port: 80 }, { kind: TraefikService }] }]",
                "b:80",
            ),
            ("VirtualService.networking.istio.io", "http: [{ route: [{ destination: { host: b } }] }]", "b:"),
        ] {
            assert_eq!(summary(kind, spec), expected, "{kind}");
        }
    }

    #[test]
    fn each_shipped_row_names_its_source() {
        for (kind, row) in SHIPPED.iter() {
            assert!(!row.sources.is_empty() && row.sources.iter().all(|page| page.matches('/').count() >= 2), "{kind}");
        }
    }

    /// Each case has a kind, a sound object, and merge patches that each must raise one doubt.
    #[test]
    fn the_doubts_of_rows_arise_only_with_their_mistake() {
        let cases = include_bytes!("doubts.test.yaml");
        for case in
            clustersim_manifest::parse("", cases, clustersim_manifest::Syntax::Yaml).unwrap()[0].to_json().list("")
        {
            let row = &SHIPPED[case.text("kind")];
            let kind = case.text("kind").split('.').next();
            let old = json!({ "kind": kind, "metadata": { "name": "a" }, "spec": case["spec"] });
            assert_eq!([&old, &Value::Null].map(|before| row.doubts(before, &old)), [Ok(vec![]), Ok(vec![])], "{old}");
            assert_eq!(
                row.needs(&old).and(row.creates(&old)).and(row.refers(&old)).and(row.gives(&old)).err(),
                None,
                "{old}"
            );
            for (words, patch) in case.pairs("mistakes") {
                let mut new = old.clone();
                clustersim_fields::patch::merge(&mut new, patch);
                let doubts = row.doubts(&old, &new);
                assert!(
                    doubts.as_ref().is_ok_and(|all| all.len() == 1 && all[0].contains(words)),
                    "{words}: {doubts:?}"
                );
            }
        }
    }

    #[test]
    fn a_change_of_a_field_that_a_row_does_not_list_is_found() {
        let new = json!({ "spec": { "interval": "1m", "values": { "a": 1 }, "suspend": true } });
        let unlisted =
            |is_followed| SHIPPED["HelmRelease.helm.toolkit.fluxcd.io"].unlisted_changes(&json!({}), &new, is_followed);
        assert_eq!(Vec::from_iter(unlisted(true)), ["spec.suspend"]);
        assert_eq!(Vec::from_iter(unlisted(false)), ["spec.suspend", "spec.values.a"]);
    }
}
