//! Lowers `steps`: what an operator does with kubectl or etcdctl.

use clustersim_base::Name;
use clustersim_objects::{Key, Kind, Resources};
use clustersim_protocol::wire::api::Propagation;
use clustersim_simulator::engine::plan::{Action, Drain, Step};

use super::{Lowering, at, short};
use crate::file;

impl Lowering<'_> {
    pub fn steps(&mut self, written: &[file::Step]) -> Vec<Step> {
        let mut steps = Vec::new();
        self.deleted_names = written.iter().filter_map(|step| Some(step.delete.as_ref()?.name.clone())).collect();
        for (index, step) in written.iter().enumerate() {
            if self.is_step_of_hosts(step) {
                continue;
            }
            let path = format!("steps[{index}]");
            let when = self.instant(step.at, &at(&path, "at"));
            let etcd = Lowering::etcd_fields(step);
            let given: Vec<(&str, bool)> = Lowering::kubectl_fields(step).into_iter().chain(etcd).collect();
            let is_etcd = etcd.iter().any(|(_, given)| *given);
            if step.drain_timeout.is_some() && step.drain.is_none() {
                self.error(&at(&path, "drainTimeout"), "applies only to a drain".to_owned(), |error| {
                    error.expecting("\"drain\" in the same step")
                });
            }
            if step.drain_timeout.is_some() && matches!(step.drain, Some(file::Drain::Flags(_))) {
                let message = "applies only to the name of a node as \"drain\"".to_owned();
                self.error(&at(&path, "drainTimeout"), message, |error| error.expecting("\"timeout\" in \"drain\""));
            }
            if step.etcd_timeout.is_some() && !is_etcd {
                let message = "applies only to a step on etcd".to_owned();
                self.error(&at(&path, "etcdTimeout"), message, |error| {
                    error.expecting("an \"etcd...\" action in the same step")
                });
            }
            let of_docker = [("run", step.run.is_some()), ("edit", step.edit.is_some()), ("host", step.host.is_some())];
            if let Some((field, _)) = of_docker.into_iter().find(|(_, given)| *given) {
                self.error(&at(&path, field), "this step needs a Docker host".to_owned(), |error| {
                    error.expecting("a scenario with \"docker\" instead of \"cluster\"")
                });
                continue;
            }
            if !self.exactly_one(&given, "the action", &path) {
                continue;
            }
            if is_etcd {
                self.etcd_step(step, when, &path);
            } else if let Some((description, action)) = self.action(step, &path) {
                let may_fail = step.may_fail;
                steps.push(Step {
                    at: when,
                    description: description.into(),
                    action,
                    may_fail,
                    is_workload: false,
                    is_arrival: false,
                });
                self.add_refused_step(when, may_fail, false);
            }
        }
        steps
    }

    /// The fields of a step that are kubectl's.
    pub fn kubectl_fields(step: &file::Step) -> [(&'static str, bool); 14] {
        [
            ("apply", step.apply.is_some()),
            ("delete", step.delete.is_some()),
            ("scale", step.scale.is_some()),
            ("setImage", step.set_image.is_some()),
            ("resize", step.resize.is_some()),
            ("patch", step.patch.is_some()),
            ("cordon", step.cordon.is_some()),
            ("uncordon", step.uncordon.is_some()),
            ("drain", step.drain.is_some()),
            ("replaceNodes", step.replace_nodes.is_some()),
            ("addNodes", step.add_nodes.is_some()),
            ("restart", step.restart.is_some()),
            ("taint", step.taint.is_some()),
            ("refused", step.refused.is_some()),
        ]
    }

    /// Whether exactly one of these fields is given. Reports an error if not. `what` is what the
    /// field says about its object, for example "the action" of a step.
    pub fn exactly_one(&mut self, given: &[(&str, bool)], what: &str, path: &str) -> bool {
        let chosen: Vec<&str> = given.iter().filter(|(_, is)| *is).map(|(name, _)| *name).collect();
        if chosen.len() == 1 {
            return true;
        }
        let names: Vec<&str> = given.iter().map(|(name, _)| *name).collect();
        let (message, expected) = match chosen.as_slice() {
            [] => (format!("{what} is missing"), format!("exactly one of {}", names.join(", "))),
            several => (format!("{} cannot be combined", several.join(" and ")), "only one of them".to_owned()),
        };
        self.error(path, message, |error| error.expecting(expected));
        false
    }

    fn action(&mut self, step: &file::Step, path: &str) -> Option<(String, Action)> {
        if let Some(entries) = &step.apply {
            let objects = self.manifests(entries, &at(path, "apply"));
            if entries.is_empty() {
                self.error(&at(path, "apply"), "the list is empty".to_owned(), |error| {
                    error.expecting("at least one manifest")
                });
            }
            if objects.is_empty()
                && let Some(refused) = self.take_refusals("apply")
            {
                return Some(refused);
            }
            let names: Vec<String> = objects.iter().take(4).map(|object| object.key().to_string()).collect();
            let more = if objects.len() > 4 { format!(" and {} more", objects.len() - 4) } else { String::new() };
            return Some((format!("apply {}{more}", names.join(", ")), Action::Apply(objects)));
        }
        if let Some(delete) = &step.delete {
            let path = at(path, "delete");
            let key = self.object_key(&delete.kind, &delete.name, &delete.namespace, &path)?;
            let (propagation, how) = match delete.cascade {
                file::Cascade::Background => (Propagation::Background, ""),
                file::Cascade::Foreground => (Propagation::Foreground, " after its dependents"),
                file::Cascade::Orphan => (Propagation::Orphan, " without its dependents"),
            };
            let description = format!("delete {key}{how}");
            return Some((
                description,
                Action::Delete { key, grace_seconds: delete.grace_period_seconds, propagation },
            ));
        }
        if let Some(scale) = &step.scale {
            let path = at(path, "scale");
            let key = self.workload_key(
                &scale.workload,
                &scale.namespace,
                &at(&path, "workload"),
                &modelled_workloads(|kind| kind.is_scalable()),
            )?;
            if scale.replicas > super::MAX_PODS {
                let message = format!("{} pods exceed the limit", scale.replicas);
                self.error(&at(&path, "replicas"), message, |error| {
                    error.expecting(format!("at most {}", super::MAX_PODS))
                });
            }
            return Some((
                format!("scale {key} to {}", scale.replicas),
                Action::Scale { key, replicas: scale.replicas },
            ));
        }
        if let Some(set_image) = &step.set_image {
            let path = at(path, "setImage");
            let key = self.workload_key(
                &set_image.workload,
                &set_image.namespace,
                &at(&path, "workload"),
                &modelled_workloads(|_| true),
            )?;
            let container = self.container(&key, &set_image.container, &at(&path, "container"))?;
            if set_image.image.is_empty() || set_image.image.contains(char::is_whitespace) {
                let message = format!("\"{}\" is not the name of an image", short(&set_image.image));
                self.error(&at(&path, "image"), message, |error| error.expecting("for example nginx:1.29"));
            }
            let image = Name::new(&set_image.image);
            return Some((format!("set the image of {key} to {image}"), Action::SetImage { key, container, image }));
        }
        if let Some(resize) = &step.resize {
            return self.resize_pods(resize, &at(path, "resize"));
        }
        if let Some(patch) = &step.patch {
            let key = self.object_key(&patch.kind, &patch.name, &patch.namespace, &at(path, "patch"))?;
            self.check_patch(&key, &patch.fields.0, &format!("{path}.patch.fields"));
            let accepted = || (format!("patch {key}"), Action::Patch { key, fields: patch.fields.0.clone() });
            return Some(self.take_refusals("patch").unwrap_or_else(accepted));
        }
        if let Some(name) = &step.cordon {
            self.node(name, &at(path, "cordon"))?;
            return Some((format!("cordon {name}"), Action::Cordon { node: Name::new(name) }));
        }
        if let Some(name) = &step.uncordon {
            self.node(name, &at(path, "uncordon"))?;
            return Some((format!("uncordon {name}"), Action::Uncordon { node: Name::new(name) }));
        }
        if let Some(replace) = &step.replace_nodes {
            return self.replace_nodes(replace, &at(path, "replaceNodes"));
        }
        if let Some(add) = &step.add_nodes {
            return self.add_nodes(add, &at(path, "addNodes"));
        }
        if let Some(restart) = &step.restart {
            return self.restart(restart, &at(path, "restart"));
        }
        if let Some(taint) = &step.taint {
            return self.taint_node(taint, &at(path, "taint"));
        }
        if let Some(refused) = &step.refused {
            return Some((format!("apply {}", refused.object), Action::Refused(Name::new(&refused.reason))));
        }
        let path = at(path, "drain");
        let drain = match step.drain.as_ref()? {
            file::Drain::Node(name) => {
                self.node(name, &path)?;
                Drain::forced(Name::new(name), step.drain_timeout.map(|timeout| timeout.0))
            }
            file::Drain::Flags(flags) => {
                self.node(&flags.node, &at(&path, "node"))?;
                Drain {
                    node: Name::new(&flags.node),
                    force: flags.force,
                    ignore_daemonsets: flags.ignore_daemonsets,
                    delete_emptydir_data: flags.delete_emptydir_data,
                    grace_period_seconds: flags.grace_period_seconds,
                    timeout: flags.timeout.map(|timeout| timeout.0),
                    disable_eviction: flags.disable_eviction,
                }
            }
        };
        Some((format!("drain {}", drain.node), Action::Drain(drain)))
    }

    fn resize_pods(&mut self, written: &file::Resize, path: &str) -> Option<(String, Action)> {
        let mut kinds = modelled_workloads(|kind| kind.has_rollouts());
        kinds.push(Kind::Pod);
        let mut key = self.workload_key(&written.workload, &written.namespace, &at(path, "workload"), &kinds)?;
        let list = |amounts: Option<file::ResizedAmounts>| {
            let file::ResizedAmounts { cpu, memory } = amounts.unwrap_or_default();
            [("cpu", cpu), ("memory", memory)].into_iter().filter_map(|(name, it)| Some((name.into(), it?.0))).collect()
        };
        let resources =
            Resources { requests: list(written.requests), limits: list(written.limits), ..Resources::default() };
        if resources == Resources::default() {
            self.error(path, "the new resources are missing".to_owned(), |error| {
                error.expecting("\"cpu\" or \"memory\" in \"requests\" or \"limits\"")
            });
            return None;
        }
        if !self.objects.contains_key(&key) {
            self.error(&at(path, "workload"), format!("the scenario has no {key}"), |error| {
                error.expecting("a workload with a manifest")
            });
        }
        let container = self.container(&key, &written.container, &at(path, "container"))?;
        if let Some(pod) = &written.pod {
            key = Key::pod(key.namespace(), pod);
        }
        Some((format!("resize {key}"), Action::resize(key, &container, &resources)))
    }

    /// The key of an object that a step names.
    fn object_key(&mut self, kind: &str, name: &str, namespace: &Option<String>, path: &str) -> Option<Key> {
        let custom = Vec::from_iter(self.objects.keys().filter(|key| key.kind().is_custom()).cloned());
        let of_kind = || custom.iter().filter(|key| key.kind().name() == kind);
        // A custom kind may have the name of a built-in one, as Knative's Service has.
        let built_in = Kind::from_name(kind);
        let is_applied = |kind: &Kind| self.objects.keys().any(|key| key.kind() == *kind && key.name() == name);
        let named = built_in.filter(is_applied).or(of_kind().find(|key| key.name() == name).map(Key::kind));
        let found = named.or(built_in).or(of_kind().next().map(Key::kind));
        let Some(kind) = found.or_else(|| (kind == "NodePool").then(Kind::node_pool)) else {
            let message = format!("\"{}\" is not a kind of Kubernetes", short(kind));
            let known = Kind::built_in().chain(custom.iter().map(Key::kind)).map(Kind::name);
            self.error(&at(path, "kind"), message, |error| error.suggesting(kind, known));
            return None;
        };
        if kind == Kind::Node {
            self.node(name, &at(path, "name"))?;
            return Some(Key::node(name));
        }
        let key = Key::new(kind, namespace.as_deref().unwrap_or("default"), name);
        // A component may create an object of another kind before the step, and a client any.
        if (kind.is_only_from_users() || kind.is_custom()) && !self.is_served && !self.objects.contains_key(&key) {
            let known: Vec<String> =
                self.objects.keys().filter(|key| key.kind() == kind).map(|key| key.name().to_owned()).collect();
            let elsewhere = self.objects.keys().find(|known| known.kind() == kind && known.name() == name).cloned();
            match elsewhere {
                Some(other) => {
                    let (name, namespace) = (short(name), short(key.namespace()));
                    let message = format!("there is no {} \"{name}\" in the namespace \"{namespace}\"", kind.name());
                    self.error(&at(path, "name"), message, |error| {
                        error.expecting(format!("\"namespace\": \"{}\"", other.namespace()))
                    });
                }
                None if self.may_be_rejected(name) => {}
                None => self.unknown(kind.name(), name, &at(path, "name"), &known),
            }
            return None;
        }
        Some(key)
    }

    fn container(&mut self, key: &Key, name: &Option<String>, path: &str) -> Option<Name> {
        let spec = self.objects.get(key)?.pod_spec()?;
        let names: Vec<Name> = spec.containers.iter().map(|container| container.name.clone()).collect();
        match name {
            None => names.first().cloned(),
            Some(name) => {
                let found = names.iter().find(|known| known.as_str() == name).cloned();
                if found.is_none() {
                    let known: Vec<String> = names.iter().map(|name| name.to_string()).collect();
                    self.unknown("container", name, path, &known);
                }
                found
            }
        }
    }
}

/// The kinds of workloads that have a controller here and meet the condition.
fn modelled_workloads(is_meant: impl Fn(&Kind) -> bool) -> Vec<Kind> {
    Kind::MODELLED.into_iter().filter(|kind| kind.is_workload() && is_meant(kind)).collect()
}
