//! VolumeAttachments, which request that a volume is attached to a node, and report whether it is
//! (k8s.io/api `storage/v1`).

use clustersim_base::{Name, Time, stable_hash};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::persistent_volume::CsiSource;
use crate::meta::Meta;
use crate::print::look::Look;
use crate::print::{Printer, World, age, generic, name};
use crate::resource::{Names, Resource, Served, Transition};
use crate::shared::Rest;
use crate::volume::KINDS;
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeAttachment {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: VolumeAttachmentSpec,
    pub status: VolumeAttachmentStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VolumeAttachmentSpec {
    pub attacher: Name,
    pub node_name: Name,
    pub source: VolumeAttachmentSource,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VolumeAttachmentSource {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub persistent_volume_name: Option<Name>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VolumeAttachmentStatus {
    pub attached: bool,
    #[serde(flatten)]
    pub rest: Rest,
}

impl Resource for VolumeAttachment {
    const NAMES: Names = Names {
        kind: "VolumeAttachment",
        plural: "volumeattachments",
        short: &[],
        api_version: "storage.k8s.io/v1",
        namespaced: false,
        subresources: &["status"],
        in_all: false,
    };
    const SERVED: Served = Served::WithManifests(&KINDS);
    const PRINTER: Printer =
        Printer { columns: &["Name", "Attacher", "PV", "Node", "Attached", "Age"], cells, describe: generic::any };
    const STATUS: Option<fn(&mut VolumeAttachment, &VolumeAttachment)> =
        Some(|attachment, from| attachment.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.source.rest, "spec.source");
    }

    fn prepare_create(&mut self, _now: Time) {
        self.status = VolumeAttachmentStatus::default();
    }

    fn transitions(&self, old: Option<&VolumeAttachment>, found: &mut Vec<Transition>) {
        if self.status.attached && old.is_some_and(|old| !old.status.attached) {
            let volume = self.volume().map_or("", Name::as_str);
            found.push(Transition::Other(format!("{volume} is attached to {}", self.spec.node_name)));
        }
    }
}

impl VolumeAttachment {
    /// The name of the attachment of a volume to a node. Each pair has its own name (k/k
    /// `pkg/volume/csi/csi_attacher.go`, `getAttachmentName`, with another hash).
    pub fn name(volume: &CsiSource, node: &str) -> Name {
        let half = |part: u8| stable_hash(&(part, &*volume.volume_handle, &*volume.driver, node));
        Name::from(format!("csi-{:016x}{:016x}", half(0), half(1)))
    }

    pub fn volume(&self) -> Option<&Name> {
        self.spec.source.persistent_volume_name.as_ref()
    }
}

fn cells(attachment: &Value, world: &World) -> Vec<String> {
    vec![
        name(attachment),
        attachment.plain("spec.attacher"),
        attachment.plain("spec.source.persistentVolumeName"),
        attachment.plain("spec.nodeName"),
        attachment.flag("status.attached").to_string(),
        age(attachment, world),
    ]
}
