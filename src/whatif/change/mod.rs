//! The changes as the command line states them, and the names of objects in them. [`experiment`]
//! turns them into a plan.

pub(crate) mod arrival;
pub mod assumed;
pub(crate) mod bad_image;
pub mod control_plane;
pub mod experiment;
pub mod input;
pub mod inputs;
pub(crate) mod made;
pub(crate) mod managed;
pub mod nodes;
pub(crate) mod removal;
pub(crate) mod schedule;
pub mod spot;
pub mod stand_ins;
pub mod sync;
pub mod upgrade;

use bad_image::Flaw;
use clustersim_base::{KubernetesVersion, SortedMap, SortedSet};
use clustersim_manifest::{InputError, short};
use clustersim_objects::Reference;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::loss::Loss;
use nodes::Tainting;

/// A change. Objects are written as `KIND/[NAMESPACE/]NAME`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// A file, a folder, or `-`.
    Apply(String),
    Delete(String),
    Scale {
        object: String,
        replicas: u64,
    },
    SetImage {
        object: String,
        container: Option<String>,
        image: String,
    },
    /// The roll-out of an image that does not start.
    BadImage {
        object: String,
        container: Option<String>,
        flaw: Flaw,
    },
    Restart(String),
    /// A node, a group or a label selector.
    Drain(String),
    ReplaceNodes(String),
    /// The control plane, and then all nodes, get this release.
    Upgrade(KubernetesVersion),
    /// More nodes like the selected ones, or like those of the largest pool without taints.
    AddNodes {
        selector: Option<String>,
        count: u64,
    },
    Cordon(String),
    Uncordon(String),
    Taint(Tainting),
    Lose(Loss),
    /// The cloud takes spot machines back.
    Interrupt(spot::Share),
    /// Lets the autoscalers remove the nodes that they can do without.
    Consolidate,
}

/// The largest clusters that Kubernetes supports have this many pods.
const MOST_REPLICAS: u64 = 150_000;
/// They have this many nodes.
const MOST_NODES: u64 = 5_000;

impl Change {
    /// Parses `OBJECT=N`.
    pub fn scale(text: &str) -> Result<Change, String> {
        match text.split_once('=').map(|(object, replicas)| (object.to_owned(), replicas.parse())) {
            Some((object, Ok(replicas @ 0..=MOST_REPLICAS))) => Ok(Change::Scale { object, replicas }),
            _ => Err(format!("expected OBJECT=N with N from 0 to {MOST_REPLICAS}, as in deployment/shop/api=4")),
        }
    }

    /// Parses `OBJECT[:CONTAINER]=IMAGE`.
    pub fn set_image(text: &str) -> Result<Change, String> {
        let (target, image) = text.split_once('=').unwrap_or_default();
        if image.is_empty() || image.contains(|letter: char| letter.is_whitespace() || letter == '=') {
            return Err("expected OBJECT[:CONTAINER]=IMAGE, as in deployment/shop/api=api:5.3".to_owned());
        }
        let (object, container) = target.split_once(':').map_or((target, None), |(object, it)| (object, Some(it)));
        Ok(Change::SetImage { object: object.into(), container: container.map(Into::into), image: image.into() })
    }

    /// Parses `OBJECT[:CONTAINER][=missing|crash|unready]`.
    pub fn bad_image(text: &str) -> Result<Change, String> {
        let (target, flaw) = text
            .split_once('=')
            .map_or(Ok((text, Flaw::Missing)), |(it, flaw)| Flaw::parse(flaw).map(|flaw| (it, flaw)))?;
        let (object, container) = target.split_once(':').map_or((target, None), |(object, it)| (object, Some(it)));
        Ok(Change::BadImage { object: object.into(), container: container.map(Into::into), flaw })
    }

    /// Parses `[SELECTOR=]N`.
    pub fn add_nodes(text: &str) -> Result<Change, String> {
        let (selector, count) = text.rsplit_once('=').map_or((None, text), |(selector, it)| (Some(selector), it));
        match count.parse() {
            Ok(count @ 1..=MOST_NODES) => Ok(Change::AddNodes { selector: selector.map(Into::into), count }),
            _ => Err(format!("expected N or SELECTOR=N with N from 1 to {MOST_NODES}, as in pool=general=2")),
        }
    }

    /// Parses `SELECTOR=TAINT`, with a taint as `kubectl taint` takes it.
    pub fn taint(text: &str) -> Result<Change, String> {
        Tainting::parse(text).map(Change::Taint)
    }

    /// The same change, with this namespace for an object that is written as `KIND/NAME`.
    pub(crate) fn in_namespace(&self, namespace: Option<&str>) -> Change {
        let mut change = self.clone();
        if let Change::Delete(object)
        | Change::Restart(object)
        | Change::Scale { object, .. }
        | Change::BadImage { object, .. }
        | Change::SetImage { object, .. } = &mut change
            && let (Some(namespace), [word, _] | [word]) = (namespace, &object.split('/').collect::<Vec<_>>()[..])
            && !Kind::built_in()
                .chain([Kind::node_pool()])
                .chain(Kind::of_karpenter().iter().copied())
                .any(|kind| !kind.namespaced() && kind.answers_to(word, &[]))
        {
            *object = match object.split_once('/') {
                Some((kind, name)) => format!("{kind}/{namespace}/{name}"),
                None => format!("{namespace}/{object}"),
            };
        }
        change
    }

    /// Whether it adds, removes or closes nodes.
    pub fn is_about_nodes(&self) -> bool {
        match self {
            Change::Delete(object) => object.starts_with("node/"),
            Change::Apply(_)
            | Change::Scale { .. }
            | Change::SetImage { .. }
            | Change::BadImage { .. }
            | Change::Restart(_) => false,
            Change::Drain(_)
            | Change::ReplaceNodes(_)
            | Change::Upgrade(_)
            | Change::AddNodes { .. }
            | Change::Cordon(_)
            | Change::Uncordon(_)
            | Change::Taint(_)
            | Change::Lose(_)
            | Change::Interrupt(_)
            | Change::Consolidate => true,
        }
    }

    pub fn flag(&self) -> &'static str {
        match self {
            Change::Apply(_) => "--apply",
            Change::Delete(_) => "--delete",
            Change::Scale { .. } => "--scale",
            Change::SetImage { .. } => "--set-image",
            Change::BadImage { .. } => "--bad-image",
            Change::Restart(_) => "--restart",
            Change::Drain(_) => "--drain",
            Change::ReplaceNodes(_) => "--replace-nodes",
            Change::Upgrade(_) => "--upgrade",
            Change::AddNodes { .. } => "--add-nodes",
            Change::Cordon(_) => "--cordon",
            Change::Uncordon(_) => "--uncordon",
            Change::Taint(_) => "--taint",
            Change::Lose(_) => "--lose",
            Change::Interrupt(_) => "--interrupt",
            Change::Consolidate => "--consolidate",
        }
    }
}

/// An error in a change. The caller adds the flag.
pub(crate) fn wrong(message: String) -> InputError {
    InputError::new("", None, "", message)
}

/// `deployment/shop/api`
pub(crate) fn object_name(key: &Key) -> String {
    let slash = if key.namespace().is_empty() { "" } else { "/" };
    format!("{}/{}{slash}{}", key.kind().name().to_lowercase(), key.namespace(), key.name())
}

/// The object of this name. Without a namespace, it is the one in "default", or else the only one.
/// `is_valid` accepts the kinds that the change works on.
pub fn find(objects: &SortedMap<Key, &Object>, text: &str, is_valid: fn(Kind) -> bool) -> Result<Key, InputError> {
    let kinds: SortedSet<Kind> = objects.keys().map(Key::kind).collect();
    let named = |namespace: Option<&str>, word: &str, name: &str| -> Vec<&Key> {
        let kinds: Vec<Kind> = kinds.iter().copied().filter(|kind| kind.answers_to(word, &[])).collect();
        let keys = objects.keys().filter(|key| key.name() == name && kinds.contains(&key.kind()));
        keys.filter(|key| namespace.is_none_or(|namespace| key.namespace() == namespace)).collect()
    };
    // Answers name a workload without its kind.
    let workloads = |namespace: Option<&str>, name: &str| -> Vec<&Key> {
        let keys = objects.keys().filter(|key| key.name() == name && key.kind().is_workload());
        keys.filter(|key| namespace.is_none_or(|namespace| key.namespace() == namespace)).collect()
    };
    let parts: Vec<&str> = text.split('/').collect();
    let readings = match parts[..] {
        [name] => vec![workloads(Some("default"), name), workloads(None, name)],
        [first, name] => {
            vec![named(Some("default"), first, name), named(None, first, name), workloads(Some(first), name)]
        }
        [kind, namespace, name] => vec![named(Some(namespace), kind, name)],
        _ => Vec::new(),
    };
    match readings.into_iter().find(|found| !found.is_empty()).unwrap_or_default()[..] {
        [key] if is_valid(key.kind()) => Ok(key.clone()),
        [key] => {
            let valid: Vec<&str> = Kind::MODELLED.into_iter().filter(|kind| is_valid(*kind)).map(Kind::name).collect();
            Err(wrong(format!("this change is not possible for a {}", key.kind())).expecting(valid.join(", ")))
        }
        [] => {
            let valid = || objects.keys().filter(|key| is_valid(key.kind()));
            let spell = |key: &Key| if parts.len() < 3 { Reference::to(key) } else { object_name(key) };
            let known: Vec<String> = valid().map(spell).collect();
            let known = known.iter().map(String::as_str);
            let is_swapped = matches!(parts[..], [first, second, _] if Kind::named(first).is_none() && Kind::named(second).is_some());
            let respelt = if is_swapped { [parts[1], parts[0], parts[2]].join("/") } else { text.to_owned() };
            let mut error = wrong(format!("the cluster has no \"{}\"", short(text))).suggesting(&respelt, known);
            let namesake = valid().find(|key| Some(&key.name()) == parts.last());
            error.suggestion = error.suggestion.or(namesake.map(|key| object_name(key).into()));
            Err(error.expecting("KIND/[NAMESPACE/]NAME"))
        }
        ref several => {
            let names: Vec<String> = several.iter().map(|key| object_name(key)).collect();
            let message = format!("\"{}\" is the name of {} objects", short(text), names.len());
            Err(wrong(message).expecting(format!("one of {}", names.join(", "))))
        }
    }
}
