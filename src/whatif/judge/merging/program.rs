//! The findings that `--accept 'program:*'` covers: a value has changed, the inputs have no
//! evidence against it, and the user's own program decides whether it works. The decisions of a
//! cloud, a node or the controller of a public project are not among them.

use clustersim_objects::{Key, Kind};

use super::{About, Class, Finding, Merging, Risk};
use crate::judge::rules::custom;
use crate::run::ObservedRun;

/// The fields of a Service that only its server and its clients must agree on.
const OF_PORTS: [&str; 6] = ["appProtocol", "name", "port", "ports", "protocol", "targetPort"];
/// The fields of a pod that a node may refuse.
const OF_NODES: [&str; 5] = ["appArmorProfile", "hostUsers", "localhostProfile", "procMount", "sysctls"];
/// Words in the annotations by which an ingress controller shapes the requests and responses of a
/// program. Others decide who may reach it.
const OF_REQUESTS: [&str; 9] =
    ["affinity", "backend-protocol", "cookie", "cors", "header", "redirect", "rewrite", "vhost", "websocket"];

pub fn mark_doubts_of_programs(Merging { run, found, .. }: &mut Merging) {
    for finding in found {
        finding.only_program_knows = decides(run, finding);
    }
}

fn decides(run: &ObservedRun, finding: &Finding) -> bool {
    let About::Object(key) = &finding.subject else { return false };
    let risk = finding.name.risk;
    if finding.would_be != Class::Unknown {
        false
    } else if risk == Risk::CustomResource {
        custom::unexplained(&run.edit(), key).is_some_and(|why| why.is_left_to_program)
    } else if risk == Risk::Field {
        // A new volume says where the data of a program lies, as the volumes of a pod do.
        (key.kind() == Kind::PersistentVolume && run.old(key).is_none()) || reads_field(key, &finding.name.detail)
    } else if risk == Risk::Annotation {
        let annotation = &finding.name.detail;
        key.kind().name() == "Ingress" && OF_REQUESTS.iter().any(|word| annotation.contains(word))
    } else {
        risk == Risk::Label || risk == Risk::Scaling
    }
}

fn reads_field(key: &Key, field: &str) -> bool {
    if key.kind() == Kind::Service {
        return OF_PORTS.contains(&field);
    }
    (key.kind().is_workload() || key.kind() == Kind::Pod) && !field.split('.').any(|part| OF_NODES.contains(&part))
}
