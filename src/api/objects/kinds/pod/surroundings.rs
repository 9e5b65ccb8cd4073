//! The variables and files that a kubelet gives to a container (k/k `pkg/kubelet/kubelet_pods.go`,
//! `pkg/volume/{configmap,secret,downwardapi,projected}`).

use clustersim_base::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::environment::{Environment, Instance, Resolver, Texts, Variables, data, expand, referent};
pub use super::environment::{Sources, UNKNOWN};
use super::{Container, Pod, PodIp, PodSpec, Volume};
use crate::images::{Contents, well_known};

use crate::print::look::{Look, strings};
use crate::{Key, Object};

/// What a container finds when it starts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Surroundings {
    /// `command` and `args`, expanded.
    pub given: Option<Vec<String>>,
    /// The command line. `None` if the entrypoint of the image decides it.
    pub words: Option<Vec<String>>,
    pub variables: Texts,
    /// An object that is only assumed to exist may set further variables.
    pub has_other_variables: bool,
    /// The files that the kubelet provides, by their paths.
    pub files: Texts,
    /// By their paths.
    pub mounts: SortedMap<String, Mount>,
    /// The permission bits of `files`, unless they are 644.
    pub modes: SortedMap<String, u32>,
}

/// A volume in a container.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mount {
    pub volume: String,
    pub sub_path: String,
    /// [`Surroundings::files`] has all of its files.
    pub is_known: bool,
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
        let key = object.key();
        let data = data(object, None, true);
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
    pub(super) fn list(&self, field: &str) -> &[Value] {
        self.rest.get(field).map_or(&[], |value| value.list(""))
    }
}

/// Makes the surroundings of one container.
struct Maker<'a> {
    pod: &'a Pod,
    resolver: Resolver<'a>,
    address: Option<PodIp>,
}

impl Pod {
    /// The surroundings of a container, or the kubelet's words for why it cannot be created.
    pub fn surroundings(&self, container: &Container, sources: Sources<'_>) -> Result<Surroundings, String> {
        let resolver = Resolver { spec: &self.spec, container, instance: Instance::Pod(self), sources: Some(sources) };
        let Environment { variables, has_others, missing } = resolver.environment();
        if let Some(why) = missing {
            return Err(why);
        }
        let maker = Maker { pod: self, resolver, address: sources.address };
        let mut made = Surroundings { has_other_variables: has_others, ..Surroundings::default() };
        let words = [container.list("command"), container.list("args")].concat();
        made.given = words.iter().map(|word| expand(word.text(""), &variables, has_others)).collect();
        let hostname = self.spec.rest.get("hostname").map_or(&*self.meta.name, |name| name.text(""));
        let hostname = self.node.as_deref().filter(|_| self.spec.host_network).unwrap_or(hostname);
        made.files = maker.system_files(hostname);
        for mount in container.list("volumeMounts") {
            maker.mount(mount, &variables, &mut made)?;
        }
        made.variables.insert("HOSTNAME".to_owned(), hostname.to_owned());
        made.variables.extend(variables.into_iter().map(|(name, it)| (name, it.value)));
        made.use_image(container, &well_known(&container.image).cloned().unwrap_or_default());
        Ok(made)
    }
}

impl Surroundings {
    /// Finds the command line for an image.
    pub fn use_image(&mut self, container: &Container, image: &Contents) {
        let may_have =
            |name: &str| self.has_other_variables || self.variables.get(name).is_some_and(|value| !value.is_empty());
        self.words = self.given.as_ref().and_then(|given| container.command_line(given, image, &may_have));
    }
}

impl Maker<'_> {
    fn system_files(&self, hostname: &str) -> Texts {
        let mut hosts = "# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n".to_owned();
        hosts.extend(self.address.map(|address| format!("{address}\t{hostname}\n")));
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
        let sources =
            ["configMap", "secret", "downwardAPI", "projected"].iter().filter_map(|name| volume?.rest.get(name));
        let default_mode = sources.filter_map(|source| source["defaultMode"].as_u64()).next();
        let items: Vec<&Value> = projections.iter().flat_map(|(_, source)| source.list("items")).collect();
        for (field, source) in projections {
            // The volume was mounted, so its files stay if the object is deleted.
            let (mut data, is_open) = self.resolver.read(field, source).unwrap_or((Texts::new(), true));
            let items = source.list("items");
            is_known &= !is_open || !items.is_empty() || source.has("path");
            for item in items.iter().chain(source.has("path").then_some(source)) {
                let value = data.get(item.text("key")).cloned().or_else(|| self.resolver.downward(item));
                let value = value.or_else(|| is_open.then(|| UNKNOWN.to_owned()));
                files.extend(value.map(|value| (item.text("path").to_owned(), value)));
            }
            data.retain(|_, _| items.is_empty());
            files.extend(data);
        }
        made.files.retain(|file, _| !file.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')));
        for (file, content) in files {
            let inside = if sub_path.is_empty() { Some(format!("/{file}")) } else { below(&file, &sub_path) };
            let mode = items
                .iter()
                .find(|item| item.text("path") == file)
                .and_then(|item| item["mode"].as_u64())
                .or(default_mode);
            // With a group for its volumes, every user of the pod can read them.
            let of_group = if self.pod.spec.fs_group().is_some() { 0o440 } else { 0 };
            made.modes.extend(
                inside.as_ref().zip(mode).map(|(inside, mode)| (format!("{path}{inside}"), mode as u32 | of_group)),
            );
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
        let is_empty = |name: &&str| variables.get(*name).is_none_or(|variable| variable.value.is_empty());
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
