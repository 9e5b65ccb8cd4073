//! The defaults and rules of volume sources, which pods and PersistentVolumes share, and of mounts.

use super::{POD_FIELDS, check_downward};
use crate::intake::Check;
use crate::print::look::Look;
use crate::{Edition, Quantity};

pub(crate) const DEFAULTS: &[(&str, &str)] = &[
    ("configMap|secret|downwardAPI|projected.defaultMode", "420"),
    ("downwardAPI.items[].fieldRef.apiVersion", r#""v1""#),
    ("projected.sources[].downwardAPI.items[].fieldRef.apiVersion", r#""v1""#),
    ("projected.sources[].serviceAccountToken.expirationSeconds", "3600"),
    ("hostPath.type", r#""""#),
    ("ephemeral.volumeClaimTemplate.spec.volumeMode", r#""Filesystem""#),
    ("iscsi.iscsiInterface", r#""default""#),
    ("rbd.pool", r#""rbd""#),
    ("rbd.user", r#""admin""#),
    ("rbd.keyring", r#""/etc/ceph/keyring""#),
    ("azureDisk.cachingMode", r#""ReadWrite""#),
    ("azureDisk.fsType", r#""ext4""#),
    ("azureDisk.kind", r#""Shared""#),
    ("azureDisk.readOnly", "false"),
    ("scaleIO.storageMode", r#""ThinProvisioned""#),
    ("scaleIO.fsType", r#""xfs""#),
];

const MODE: &str = "must be a number between 0 and 0777 (octal), both inclusive";

fn no_backsteps(path: &str) -> Option<String> {
    path.split('/').any(|step| step == "..").then(|| "must not contain '..'".to_owned())
}

fn relative_path(path: &str) -> Option<String> {
    path.starts_with('/').then(|| "must be a relative path".to_owned()).or_else(|| no_backsteps(path))
}

/// The path of a file in a volume. The kubelet reserves names that begin with two dots.
fn file_path(path: &str) -> Option<String> {
    relative_path(path).or_else(|| path.starts_with("..").then(|| "must not start with '..'".to_owned()))
}

/// A volume of a pod, or the spec of a PersistentVolume.
pub(crate) fn check_source(volume: &mut Check) {
    for field in ["configMap.name", "secret.secretName", "hostPath.path", "nfs.server|path"] {
        volume.require(field);
    }
    if volume.write.edition >= Edition::Fourth {
        check_old_plugins(volume);
    }
    // The type of a PersistentVolume has its driver.
    volume.require_if(!volume.has("capacity") && volume.at("csi.driver") == "", "csi.driver", "");
    volume.format("hostPath.path", no_backsteps);
    volume.format("nfs.path", |path| (!path.starts_with('/')).then(|| "must be an absolute path".to_owned()));
    let is_negative = Quantity::parse(volume.text("emptyDir.sizeLimit")).is_some_and(|size| size.is_negative());
    volume.forbid_if(is_negative, "emptyDir.sizeLimit", "SizeLimit field must be a valid resource quantity");
    volume.range("configMap|secret|downwardAPI|projected.defaultMode", 0..=0o777, MODE);
    check_files(volume);
    volume.each("projected.sources[]", |source| {
        source.forbid_if(source.pairs("").len() > 1, "", "may not specify more than 1 volume type per source");
        source.require("configMap|secret.name");
        source.require("serviceAccountToken.path");
        let why = "may not specify a duration less than 10 minutes";
        source.range("serviceAccountToken.expirationSeconds", 600..=i64::MAX, why);
        check_files(source);
    });
}

/// The fields that the volume plugins inside Kubernetes need.
const OF_OLD_PLUGINS: [&str; 17] = [
    "awsElasticBlockStore|cinder|portworxVolume.volumeID",
    "azureDisk.diskName|diskURI",
    "azureFile.secretName|shareName",
    "cephfs|rbd.monitors",
    "cinder|storageos.secretRef.name",
    "flexVolume.driver",
    "gcePersistentDisk.pdName",
    "gitRepo.repository",
    "glusterfs.endpoints|path",
    "iscsi.targetPortal|iqn",
    "local.path",
    "photonPersistentDisk.pdID",
    "quobyte.registry|volume",
    "rbd.image",
    "scaleIO.gateway|system|volumeName",
    "storageos.volumeName",
    "vsphereVolume.volumePath",
];

fn check_old_plugins(volume: &mut Check) {
    for fields in OF_OLD_PLUGINS {
        volume.require(fields);
    }
    volume.format("gitRepo.directory", relative_path);
    volume.range("fc|iscsi.lun", 0..=255, "must be between 0 and 255, inclusive");
    volume.each("azureDisk", |disk| {
        let start = if disk["kind"] == "Managed" { "/subscriptions/" } else { "https://" };
        let is_wrong = disk.has("diskURI") && !disk.text("diskURI").starts_with(start);
        disk.refuse_if(is_wrong, "diskURI", &format!("must begin with {start}"));
    });
    volume.each("fc", |disk| {
        let why = "must specify either targetWWNs or wwids, but not both";
        disk.require_if(disk.count(&["targetWWNs", "wwids"]) != 1, "targetWWNs", why);
        disk.require_if(disk.has("targetWWNs") && !disk.has("lun"), "lun", "it is required with targetWWNs");
    });
    volume.each("flocker", |dataset| {
        let names = dataset.count(&["datasetName", "datasetUUID"]);
        dataset.require_if(names != 1, "", "one of datasetName and datasetUUID is required");
    });
    volume.each("iscsi", |disk| {
        let uses_chap = disk.flag("chapAuthDiscovery") || disk.flag("chapAuthSession");
        disk.require_if(uses_chap && !disk.has("secretRef"), "secretRef", "");
        disk.format("iqn|initiatorName", |name| {
            let is_valid = name.is_empty() || ["iqn", "eui", "naa"].iter().any(|start| name.starts_with(start));
            (!is_valid).then(|| "must be valid format starting with iqn, eui, or naa".to_owned())
        });
    });
}

fn check_files(source: &mut Check) {
    source.require("configMap|secret.items[].key");
    source.each("configMap|secret|downwardAPI.items[]", |file| {
        file.require("path");
        file.format("path", file_path);
        file.range("mode", 0..=0o777, MODE);
    });
    source.each("downwardAPI.items[]", |file| {
        let sources = file.count(&["fieldRef", "resourceFieldRef"]);
        file.require_if(sources != 1, "", "one of fieldRef and resourceFieldRef is required");
        file.require("resourceFieldRef.containerName");
        check_downward(file, &POD_FIELDS[..5]);
    });
}

pub(super) fn check_mounts(container: &mut Check) {
    let is_privileged = container.flag("securityContext.privileged");
    container.each("volumeMounts[]", |mount| {
        mount.format("subPath|subPathExpr", relative_path);
        let has_both = mount.has("subPath") && mount.has("subPathExpr");
        mount.refuse_if(has_both, "subPathExpr", "subPathExpr and subPath are mutually exclusive");
        let why = "Bidirectional mount propagation is available only to privileged containers";
        mount.forbid_if(mount["mountPropagation"] == "Bidirectional" && !is_privileged, "mountPropagation", why);
        let is_recursive = matches!(mount.text("recursiveReadOnly"), "Enabled" | "IfPossible");
        let why = "may only be specified when readOnly is true";
        mount.forbid_if(is_recursive && !mount.flag("readOnly"), "recursiveReadOnly", why);
    });
}
