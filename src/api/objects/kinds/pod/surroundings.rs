//! The variables and files that a kubelet gives to a container (k/k `pkg/kubelet/kubelet_pods.go`,
//! `pkg/volume/{configmap,secret,downwardapi,projected}`).

use clustersim_base::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::commands::{Variables, expand};
use super::{Container, Pod, PodIp, PodSpec, ResourceList, Volume};
use crate::image_reference::is_bare;
use crate::imported::REDACTED;
use crate::print::look::{Look, from_base64, plain, strings};
use crate::{Key, Kind, Object, Quantity, node};

/// Stands for a value that the simulation does not know, or must not depend on.
pub const UNKNOWN: &str = "<unknown>";
const CONFIG_MAP: Kind = Kind::of_data("ConfigMap");
const SECRET: Kind = Kind::of_data("Secret");

type Texts = SortedMap<String, String>;

/// What a container finds when it starts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Surroundings {
    /// `command` and `args`. `None` if the entrypoint of the image decides what they mean.
    pub words: Option<Vec<String>>,
    pub variables: Texts,
    /// The image, or an object that is only assumed to exist, may set further variables.
    pub has_other_variables: bool,
    /// The files that the kubelet provides, by their paths.
    pub files: Texts,
    /// By their paths.
    pub mounts: SortedMap<String, Mount>,
    /// `None` if the image decides it.
    pub user: Option<u64>,
    pub group: u64,
    pub workdir: String,
}

/// A volume in a container.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mount {
    pub volume: String,
    pub sub_path: String,
    /// [`Surroundings::files`] has all of its files.
    pub is_known: bool,
}

/// Where the values of [`Surroundings`] come from.
#[derive(Clone, Copy)]
pub struct Sources<'a> {
    /// The ConfigMaps and Secrets that exist.
    pub objects: &'a [&'a Object],
    /// Those that are assumed to exist, with all keys that pods want.
    pub assumed: &'a SortedSet<Key>,
    pub address: Option<PodIp>,
    /// The resources of the node, which stand in for missing limits.
    pub allocatable: &'a ResourceList,
    /// Whether [`UNKNOWN`] replaces the values of Secrets. A journal does not have them, so the
    /// course of a run must not depend on them.
    pub conceals: bool,
}

/// The values of a ConfigMap or Secret.
fn data(object: &Object, conceals: bool) -> Texts {
    let Object::Data(stored) = object else { return Texts::new() };
    let is_secret = object.kind() == SECRET;
    let mut all = Texts::new();
    for (field, is_encoded) in [("data", is_secret), ("binaryData", true), ("stringData", false)] {
        for (key, value) in stored.fields.get(field).map(|map| map.pairs("")).unwrap_or_default() {
            let text = match value.text("") {
                text if text == REDACTED || (is_secret && conceals) => UNKNOWN.to_owned(),
                // Only clients see the real certificate.
                text if conceals && text == crate::namespace::ROOT_CA_STAND_IN => UNKNOWN.to_owned(),
                text if is_encoded => String::from_utf8_lossy(&from_base64(text)).into_owned(),
                text => text.to_owned(),
            };
            all.insert(key.to_owned(), text);
        }
    }
    all
}

impl Volume {
    pub fn is_filled_by_kubelet(&self) -> bool {
        !self.projections().is_empty()
    }

    /// The sources of a volume whose files the kubelet writes, in the form of a projected volume.
    fn projections(&self) -> Vec<(&str, &Value)> {
        let own = ["configMap", "secret", "downwardAPI"].into_iter().filter_map(|it| Some((it, self.rest.get(it)?)));
        let sources = self.rest.get("projected").map_or(&[][..], |projected| projected.list("sources"));
        own.chain(sources.iter().flat_map(|source| source.pairs(""))).collect()
    }
}

/// The ConfigMap or Secret that a field with this name refers to.
fn referent(namespace: &str, field: &str, source: &Value) -> Option<Key> {
    let kind = [("configMap", CONFIG_MAP), ("secret", SECRET)].into_iter().find(|(start, _)| field.starts_with(start));
    let name = source["name"].as_str().or(source["secretName"].as_str())?;
    Some(Key::new(kind?.1, namespace, name))
}

impl PodSpec {
    /// The ConfigMaps and Secrets in the variables and volumes of a container, optional ones too.
    pub fn sources_of(&self, container: &Container, namespace: &str) -> Vec<Key> {
        let whole = container.list("envFrom").iter();
        let fields = whole.chain(container.list("env").iter().map(|it| &it["valueFrom"])).flat_map(|it| it.pairs(""));
        let is_mounted = |volume: &&Volume| container.list("volumeMounts").iter().any(|it| it["name"] == *volume.name);
        let fields = fields.chain(self.volumes.iter().filter(is_mounted).flat_map(Volume::projections));
        let keys: SortedSet<Key> = fields.filter_map(|(field, source)| referent(namespace, field, source)).collect();
        keys.iter().cloned().collect()
    }

    /// A volume that needs a key which this ConfigMap or Secret lacks, and that key.
    pub fn missing_item(&self, object: &Object) -> Option<(&Volume, &str)> {
        let (key, data) = (object.key(), data(object, true));
        self.volumes.iter().find_map(|volume| {
            let is_meant = |(field, source): &(&str, &Value)| {
                !source.flag("optional") && referent(key.namespace(), field, source).as_ref() == Some(&key)
            };
            let items = volume.projections().into_iter().filter(is_meant).flat_map(|(_, source)| source.list("items"));
            items.map(|item| item.text("key")).find(|item| !data.contains_key(*item)).map(|item| (volume, item))
        })
    }
}

impl Container {
    fn list(&self, field: &str) -> &[Value] {
        self.rest.get(field).map_or(&[], |value| value.list(""))
    }
}

/// Makes the surroundings of one container.
struct Maker<'a> {
    pod: &'a Pod,
    container: &'a Container,
    sources: Sources<'a>,
}

impl Pod {
    /// The surroundings of a container, or the kubelet's words for why it cannot be created.
    pub fn surroundings(&self, container: &Container, sources: Sources<'_>) -> Result<Surroundings, String> {
        let (maker, is_bare) = (Maker { pod: self, container, sources }, is_bare(&container.image));
        let id = |name: &str| {
            [&container.rest, &self.spec.rest].iter().find_map(|rest| rest.get("securityContext")?[name].as_u64())
        };
        let mut made = Surroundings {
            user: id("runAsUser").or(is_bare.then_some(0)),
            group: id("runAsGroup").unwrap_or(0),
            workdir: container.rest.get("workingDir").map_or("/", |path| path.text("")).to_owned(),
            ..Surroundings::default()
        };
        let variables = maker.variables(&mut made.has_other_variables)?;
        let words = [container.list("command"), container.list("args")].concat();
        let may_have_others = made.has_other_variables;
        made.has_other_variables |= !is_bare;
        made.words = words.iter().map(|word| expand(word.text(""), &variables, may_have_others)).collect();
        made.words.take_if(|_| container.list("command").is_empty() && !is_bare);
        let hostname = self.spec.rest.get("hostname").map_or(&*self.meta.name, |name| name.text(""));
        let hostname = self.node.as_deref().filter(|_| self.spec.host_network).unwrap_or(hostname);
        made.files = maker.system_files(hostname);
        for mount in container.list("volumeMounts") {
            maker.mount(mount, &variables, &mut made)?;
        }
        let home = if made.user.unwrap_or(0) == 0 { "/root" } else { "/" };
        let path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
        let usual = [("HOME", home), ("HOSTNAME", hostname), ("PATH", path)];
        made.variables.extend(usual.map(|(name, value)| (name.to_owned(), value.to_owned())));
        made.variables.extend(variables.into_iter().map(|(name, it)| (name, it.unwrap_or_else(|| UNKNOWN.to_owned()))));
        Ok(made)
    }
}

impl Maker<'_> {
    /// The data of the object that a field refers to, and whether it may have further keys. An
    /// optional object that is missing has none.
    fn read(&self, field: &str, source: &Value) -> Result<(Texts, bool), String> {
        let Some(key) = referent(&self.pod.meta.namespace, field, source) else { return Ok((Texts::new(), true)) };
        let is_assumed = self.sources.assumed.contains(&key);
        match self.sources.objects.iter().find(|object| object.key() == key) {
            Some(object) => Ok((data(object, self.sources.conceals), is_assumed)),
            None if is_assumed || source.flag("optional") => Ok((Texts::new(), is_assumed)),
            None => Err(format!("{} \"{}\" not found", key.kind().name().to_lowercase(), key.name())),
        }
    }

    fn variables(&self, has_others: &mut bool) -> Result<Variables, String> {
        let mut variables = Variables::new();
        for whole in self.container.list("envFrom") {
            for (field, source) in whole.pairs("").into_iter().filter(|(field, _)| *field != "prefix") {
                let (data, is_open) = self.read(field, source)?;
                *has_others |= is_open;
                variables
                    .extend(data.into_iter().map(|(key, it)| (format!("{}{key}", whole.text("prefix")), Some(it))));
            }
        }
        for variable in self.container.list("env") {
            let value = match variable.pairs("valueFrom").first() {
                None => expand(variable.text("value"), &variables, false),
                Some((field @ ("configMapKeyRef" | "secretKeyRef"), source)) => {
                    let ((mut data, is_open), key) = (self.read(field, source)?, source.text("key"));
                    let value = data.remove(key);
                    if value.is_none() && !is_open {
                        if source.flag("optional") {
                            continue;
                        }
                        let kind = if *field == "secretKeyRef" { SECRET } else { CONFIG_MAP };
                        let (namespace, name) = (&self.pod.meta.namespace, source.text("name"));
                        return Err(format!("couldn't find key {key} in {} {namespace}/{name}", kind.name()));
                    }
                    value
                }
                Some(_) => self.downward(&variable["valueFrom"]),
            };
            variables.insert(variable.text("name").to_owned(), value.or_else(|| Some(UNKNOWN.to_owned())));
        }
        Ok(variables)
    }

    /// The value of a `fieldRef` or a `resourceFieldRef`.
    fn downward(&self, source: &Value) -> Option<String> {
        let (pod, meta) = (self.pod, &self.pod.meta);
        if let Some((list, resource)) = source.text("resourceFieldRef.resource").split_once('.') {
            let named = source.text("resourceFieldRef.containerName");
            let mut all = pod.spec.containers.iter().chain(&pod.spec.init_containers);
            let own = &all.find(|it| *it.name == *named).unwrap_or(self.container).resources;
            let amount = match list {
                "limits" => own.limits.get(resource).or(self.sources.allocatable.get(resource)),
                _ => own.requests.get(resource),
            };
            let divisor = Quantity::parse(&source.plain("resourceFieldRef.divisor")).filter(|it| !it.is_zero());
            let count = |it: Quantity| if resource == "cpu" { it.milli_value() } else { it.value() }.unsigned_abs();
            let divisor = count(divisor.unwrap_or(Quantity::from_units(1))).max(1);
            return Some(amount.map_or(0, |amount| count(*amount)).div_ceil(divisor).to_string());
        }
        let path = source.text("fieldRef.fieldPath");
        let (field, key) = path.trim_end_matches("']").split_once("['").unwrap_or((path, ""));
        let map = if field == "metadata.labels" { &meta.labels } else { &meta.annotations };
        let line = |(key, value): (_, &clustersim_base::Name)| format!("{key}={}", Value::from(value.as_str()));
        Some(match field {
            "metadata.name" => meta.name.to_string(),
            "metadata.namespace" => meta.namespace.to_string(),
            "metadata.uid" => meta.uid.to_string(),
            "metadata.labels" | "metadata.annotations" if key.is_empty() => {
                map.iter().map(line).collect::<Vec<_>>().join("\n")
            }
            "metadata.labels" | "metadata.annotations" => map.get(key).map(ToString::to_string).unwrap_or_default(),
            "spec.nodeName" => pod.node.as_ref()?.to_string(),
            "spec.serviceAccountName" => pod.spec.rest.get("serviceAccountName").map_or("default".to_owned(), plain),
            "status.podIP" | "status.podIPs" => self.sources.address?.to_string(),
            "status.hostIP" | "status.hostIPs" if pod.status.host_ip.is_empty() => node::address(pod.node.as_ref()?),
            "status.hostIP" | "status.hostIPs" => pod.status.host_ip.to_string(),
            _ => return None,
        })
    }

    fn system_files(&self, hostname: &str) -> Texts {
        let mut hosts = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n".to_owned();
        hosts.extend(self.sources.address.map(|address| format!("{address}\t{hostname}\n")));
        if let Some(aliases) = self.pod.spec.rest.get("hostAliases") {
            let line =
                |alias: &Value| format!("{}\t{}\n", alias.text("ip"), strings(alias.list("hostnames")).join("\t"));
            hosts.push_str("\n# Entries added by HostAliases.\n");
            hosts.extend(aliases.list("").iter().map(line));
        }
        [("/etc/hosts".to_owned(), hosts), ("/etc/hostname".to_owned(), format!("{hostname}\n"))].into()
    }

    fn mount(&self, mount: &Value, variables: &Variables, made: &mut Surroundings) -> Result<(), String> {
        let (name, path) = (mount.text("name"), mount.text("mountPath").trim_end_matches('/'));
        let sub_path = self.sub_path(mount, variables)?;
        let volume = self.pod.spec.volumes.iter().find(|volume| *volume.name == *name);
        let projections = volume.map(Volume::projections).unwrap_or_default();
        let (mut files, mut is_known) = (Texts::new(), !projections.is_empty());
        for (field, source) in projections {
            // The volume was mounted, so its files stay if the object is deleted.
            let (mut data, is_open) = self.read(field, source).unwrap_or((Texts::new(), true));
            let items = source.list("items");
            is_known &= !is_open || !items.is_empty() || source.has("path");
            for item in items.iter().chain(source.has("path").then_some(source)) {
                let value = data.get(item.text("key")).cloned().or_else(|| self.downward(item));
                let value = value.or_else(|| is_open.then(|| UNKNOWN.to_owned()));
                files.extend(value.map(|value| (item.text("path").to_owned(), value)));
            }
            data.retain(|_, _| items.is_empty());
            files.extend(data);
        }
        made.files.retain(|file, _| !file.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')));
        for (file, content) in files {
            let inside = if sub_path.is_empty() { Some(format!("/{file}")) } else { below(&file, &sub_path) };
            made.files.extend(inside.map(|inside| (format!("{path}{inside}"), content)));
        }
        made.mounts.insert(path.to_owned(), Mount { volume: name.to_owned(), sub_path, is_known });
        Ok(())
    }

    fn sub_path(&self, mount: &Value, variables: &Variables) -> Result<String, String> {
        let Some(written) = mount["subPathExpr"].as_str().filter(|it| !it.is_empty()) else {
            return Ok(mount.text("subPath").trim_end_matches('/').to_owned());
        };
        let names = written.split("$(").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        let is_empty = |name: &&str| variables.get(*name).is_none_or(|value| value.as_deref() == Some(""));
        let missing: SortedSet<&str> = names.filter(is_empty).collect();
        let path = expand(written, variables, false).unwrap_or_default();
        if !missing.is_empty() {
            Err(format!("missing value for {}", missing.iter().copied().collect::<Vec<_>>().join(", ")))
        } else if path.starts_with('/') {
            Err(format!("error SubPath `{path}` must not be an absolute path"))
        } else if path.split('/').any(|part| part == "..") {
            Err(format!("unable to provision SubPath `{path}`: must not contain '..'"))
        } else {
            Ok(path)
        }
    }
}

/// The rest of a path below a folder, with its first slash. It is empty for the folder itself.
pub fn below(path: &str, folder: &str) -> Option<String> {
    path.strip_prefix(folder).filter(|rest| rest.is_empty() || rest.starts_with('/')).map(str::to_owned)
}
