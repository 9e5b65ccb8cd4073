//! The repairs that the objects suggest for a symptom: another object has the value that was meant.
//!
//! The program of a broken pod is not simulated. So the table's rows, which search for a value,
//! can't be tried on it: any new pod that differs would seem to work.

use clustersim_manifest::Path;
use clustersim_objects::Object;
use clustersim_objects::imported::REDACTED;
use clustersim_objects::print::look::{Look, plain};
use clustersim_simulator::engine::plan::symptom::{
    FailedProbe, Mismatch, MissingConfig, ProbeError, ProbeRole, Symptom, Trouble,
};
use serde_json::{Map, Value, json};

use super::site::{self, Change, Edit, Place, Site};
use crate::change::made;

const ACTIONS: [&str; 4] = ["exec", "grpc", "httpGet", "tcpSocket"];

/// The words for a repair, and the new value of each field.
type Repair = (String, Vec<(Path, Value)>);

/// The likeliest repair comes first.
pub fn changes(sites: &[Site], symptom: &Symptom) -> Vec<Change> {
    let Some(number) = site_of(sites, symptom) else { return Vec::new() };
    let change = |what, edits| Change { what, edits, may_hide: false, is_last_resort: false, place: Place::Manifest };
    let mut changes = Vec::new();
    if let Some((what, fields)) = of_fields(&sites[number], symptom).filter(is_usable) {
        changes.push(change(
            what,
            fields.into_iter().map(|(path, value)| Edit { site: Some(number), path, value }).collect(),
        ));
    }
    if let Trouble::MissingConfig(missing @ MissingConfig { key: None, object, .. }) = &symptom.trouble {
        let edit = Edit { site: None, path: Path::default(), value: placeholder(&sites[number], missing) };
        changes.push(change(format!("create the {object}, with its real values"), vec![edit]));
    }
    changes
}

/// A value that the import has removed must not be copied.
fn is_usable((_, fields): &Repair) -> bool {
    !fields.is_empty() && fields.iter().all(|(_, value)| !value.to_string().contains(REDACTED))
}

/// The words for the repair of an object, and the object with it.
pub(crate) fn repaired(object: &Object, symptom: &Symptom) -> Option<(String, Object)> {
    let sites = [Site::new("", object.to_json())];
    let change = changes(&sites, symptom).into_iter().find(|change| change.edits[0].site.is_some())?;
    Some((change.what, made::edited(object, site::edited(sites[0].json(), 0, &change.edits)?)?))
}

/// The number of the site with the object that has a symptom.
pub fn site_of(sites: &[Site], symptom: &Symptom) -> Option<usize> {
    let key = symptom.subject().key()?;
    sites.iter().position(|site| site.is(&key))
}

fn of_fields(site: &Site, symptom: &Symptom) -> Option<Repair> {
    let of = site.reference();
    let one = |field: &str, old: &str, new: &str, path: Path, value| {
        (format!("{field} of {of}: {old} -> {new}"), vec![(path, value)])
    };
    match &symptom.trouble {
        Trouble::Probe(probe) => of_probe(site, &symptom.container, probe),
        Trouble::MissingConfig(missing) => of_references(site, missing),
        Trouble::Selector(Mismatch { written, meant: Some(meant) }) => {
            let labels = meant.split(',').filter_map(|pair| pair.split_once('=')).collect();
            Some(one("selector", written, meant, Path::new("spec.selector"), labels))
        }
        Trouble::TargetPort(Mismatch { written, meant: Some(meant) }) => Some(one(
            "targetPort",
            written,
            meant,
            Path::new("spec.ports[0].targetPort"),
            meant.parse::<u16>().ok()?.into(),
        )),
        Trouble::Protocol(port) => {
            let (index, old) = site.json.list("spec.ports").iter().enumerate().find(|(_, it)| it["port"] == *port)?;
            Some(one(
                "protocol",
                old.text("protocol"),
                "TCP",
                Path::new("spec.ports").index(index).key("protocol"),
                "TCP".into(),
            ))
        }
        _ => None,
    }
}

fn of_probe(site: &Site, container: &str, failed: &FailedProbe) -> Option<Repair> {
    let containers = site.template()?.join("spec.containers");
    let (index, container) =
        site.json.list(containers.as_str()).iter().enumerate().find(|(_, it)| it["name"] == container)?;
    let field = failed.role.field();
    let path = containers.index(index).key(field);
    let action_of =
        |role: ProbeRole| ACTIONS.into_iter().find_map(|name| Some((name, container.get(role.field())?.get(name)?)));
    let (name, action) = action_of(failed.role)?;
    if let [port] = failed.declared[..] {
        let what = format!(
            "the port of the {field} of {}: {} -> {port}, if the program listens there",
            site.reference(),
            plain(&action["port"])
        );
        return Some((what, vec![(path.key(name).key("port"), port.into())]));
    }
    let mut others = ProbeRole::ALL.into_iter().filter(|_| failed.error == ProbeError::Protocol).filter_map(action_of);
    let (other_name, other) =
        others.find(|(other_name, other)| *other_name != name && plain(&other["port"]) == plain(&action["port"]))?;
    let what = format!("the {field} of {}: {name} -> {other_name}, as in its other probe", site.reference());
    let mut probe = container[field].clone();
    probe.as_object_mut()?.remove(name);
    probe[other_name] = other.clone();
    Some((what, vec![(path, probe)]))
}

/// The references of a workload to the object that is missing, or that lacks a key.
fn references(site: &Site, missing: &MissingConfig) -> Vec<clustersim_objects::pod::Reference> {
    let object = Object::from_json(site.json.clone()).ok();
    let mut all = object.as_ref().and_then(Object::pod_spec).map(|spec| spec.references()).unwrap_or_default();
    all.retain(|reference| missing.object.is(&reference.key(&site.namespace)));
    all
}

fn of_references(site: &Site, missing: &MissingConfig) -> Option<Repair> {
    let meant = missing.meant.as_ref()?;
    let mut fields = Vec::new();
    for reference in references(site, missing) {
        let is_volume = reference.path.starts_with("volumes");
        let field = match &missing.key {
            Some(key) if is_volume || reference.keys.iter().all(|own| **own != **key) => continue,
            Some(_) => "key",
            None if reference.path.ends_with(".secret") && !reference.path.contains("projected") => "secretName",
            None => "name",
        };
        fields.push((site.template()?.key("spec").join(&reference.path).key(field), json!(meant)));
    }
    let (part, written) =
        missing.key.as_ref().map_or((&*missing.object.kind, &missing.object.name), |key| ("key", key));
    Some((format!("the {part} in {}: {written} -> {meant}", site.reference()), fields))
}

fn placeholder(site: &Site, missing: &MissingConfig) -> Value {
    let keys = references(site, missing).into_iter().flat_map(|reference| reference.keys);
    let data = Map::from_iter(keys.map(|key| (key.to_string(), json!(""))));
    let metadata = json!({ "name": missing.object.name, "namespace": missing.object.namespace });
    json!({ "apiVersion": "v1", "kind": missing.object.kind, "metadata": metadata, "data": data })
}
