//! Lowers the field `served`.

use std::io;
use std::path::Path;
use std::sync::Arc;

use clustersim_base::digest::stable_hash;
use clustersim_base::{Duration, KubernetesVersion, Name};
use clustersim_manifest::{Concern, Errors, InputError, Node, Place};
use clustersim_objects::{Edition, Key, Kind, ServedKinds};
use clustersim_saved as saved;
use clustersim_simulator::engine::plan::{OutsideInput, Plan, Served};
use serde_json::{Value, json};

use super::cluster::implied;
use super::{Lowering, MAX_DURATION};
use crate::file;
use crate::journal::{self, Entry};

/// A journal without an end is replayed for this time after its last line. The server may have
/// acknowledged the write in that line.
const TO_COMPLETE_REQUESTS: Duration = Duration::from_secs(1);

fn account_key(written: &str) -> Key {
    let (namespace, name) = written.split_once('/').unwrap_or(("default", written));
    Key::new(Kind::SERVICE_ACCOUNT, namespace, name)
}

impl Lowering<'_> {
    /// Opens the cluster of a finished plan to outside clients.
    pub(super) fn open_to_clients(&mut self, written: &file::Served, plan: &mut Plan) {
        let class = implied::storage_class(plan).filter(|_| !written.api_only);
        let implied = implied::definitions(plan).into_iter().chain(class);
        plan.workload.extend(implied.map(Arc::new));
        let edition = plan.served.as_ref().map(|served| served.edition).unwrap_or_default();
        if edition < Edition::Fourth {
            plan.timings.apiserver.release = KubernetesVersion::V1_34;
        }
        let kinds = ServedKinds::open(plan.manifests(), edition, plan.timings.apiserver.release);
        plan.timings.etcd.snapshot_bytes = kinds.is_open_since(Edition::Second).then_some(16 << 20);
        plan.timings.set_kinds(kinds);
        if edition >= Edition::Second {
            let mut admission = Arc::clone(&plan.timings.apiserver.admission);
            Arc::make_mut(&mut admission).assume_only_accounts_of(plan.manifests());
            Arc::make_mut(&mut admission).ignores_accounts = written.api_only;
            plan.timings.apiserver.admission = admission;
            let missing = super::symptoms::missing_configs(plan);
            let mut assumed = implied::references(plan);
            assumed.retain(|key| !missing.contains(key));
            plan.timings.kubelet.for_clients = Some(Arc::new(assumed));
            plan.served
                .iter_mut()
                .for_each(|served| served.read_behaviour = Some(|it| crate::served::behaviour(it).ok()));
        }
        if let Some(served) = &mut plan.served {
            served.is_stepwise = written.stepwise;
            served.is_api_only = written.api_only;
            served.account = written.service_account.as_deref().map(account_key);
            served.certificate_folder = self.certificate_folder(written);
        }
        if written.api_only && !plan.nodes.is_empty() {
            let message = "the cluster has only an API server, so it can have no nodes".to_owned();
            self.error("cluster.nodes", message, |error| error.expecting("manifests, or a scenario without nodes"));
        }
        let mut known = vec!["scheduler"];
        known.extend(clustersim_controllers::names(&plan.timings.controllers));
        for (index, name) in written.without.iter().enumerate() {
            let is_meant = |known: &&&str| **known == name || known.strip_suffix("-controller") == Some(name);
            match known.iter().find(is_meant) {
                Some(&"scheduler") => {}
                Some(controller) => plan.timings.controllers.without.push(Name::new(controller)),
                None => {
                    let short = known.iter().filter_map(|known| known.strip_suffix("-controller"));
                    let all = known.iter().copied().chain(short);
                    self.error(
                        &format!("served.without[{index}]"),
                        format!("there is no component \"{name}\""),
                        |error| error.expecting(format!("one of {}", known.join(", "))).suggesting(name, all),
                    );
                }
            }
        }
    }

    fn certificate_folder(&mut self, written: &file::Served) -> Option<String> {
        let folder = written.certificate_folder.clone()?;
        if !crate::operator::is_temporary(&folder) {
            self.error("served.certificateFolder", format!("\"{folder:.100}\" is not below /tmp"), |error| {
                error.expecting(format!(
                    "a folder such as {}/k8s-webhook-server/serving-certs",
                    crate::operator::TEMPORARY
                ))
            });
        }
        Some(folder)
    }

    /// The inputs of the recorded run. The lines of a file are copied into the resolved scenario.
    pub(super) fn journal(&mut self, written: &file::Served) -> Served {
        let Some(name) = &written.journal else {
            let lines: Vec<&str> = written.lines.iter().map(String::as_str).collect();
            return if lines.is_empty() {
                Served::default()
            } else {
                self.recorded_run("served.lines", &lines, written, None)
            };
        };
        if !written.lines.is_empty() {
            let message = "both \"journal\" and \"lines\" are given".to_owned();
            self.error("served", message, |error| error.expecting("one of them"));
        }
        let Some((shown, path)) = self.path_beside(name, "served.journal") else { return Served::default() };
        clustersim_manifest::inputs::note(&path);
        // A journal may be larger than other input files.
        let is_file = std::fs::metadata(&path).map(|found| found.is_file());
        let bytes =
            is_file.and_then(|is| if is { std::fs::read(&path) } else { Err(io::Error::other("it is no file")) });
        let bytes =
            bytes.map_err(|error| self.error("served.journal", format!("{shown} cannot be read: {error}"), |it| it));
        let Ok(bytes) = bytes else { return Served::default() };
        // A server that was killed may have written only a part of its last line.
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        let text = String::from_utf8_lossy(&bytes[..whole]);
        let lines: Vec<&str> = text.lines().collect();
        let mut resolved = json!({ "without": written.without, "lines": lines });
        for (field, is_set) in
            [("apiOnly", written.api_only), ("stepwise", written.stepwise), ("refusesInvalid", written.refuses_invalid)]
        {
            if is_set {
                resolved[field] = true.into();
            }
        }
        if !written.webhooks.is_empty() {
            resolved["webhooks"] = json!(written.webhooks);
        }
        self.resolve_field("served", &resolved);
        self.recorded_run(&shown, &lines, written, Some(&path.with_file_name(saved::FILE)))
    }

    /// The inputs of a journal, and their old outcomes if another version has recorded it.
    fn recorded_run(&mut self, shown: &str, lines: &[&str], written: &file::Served, record: Option<&Path>) -> Served {
        let served = self.inputs(shown, lines);
        if self.docker_hosts.is_some() || served.inputs.is_empty() || journal::has_current_rules(lines[0]) {
            return served;
        }
        let saved = written.hindsight.as_ref().and_then(|text| serde_json::from_str(text).ok());
        let hindsight = saved.unwrap_or_else(|| {
            let record = record.and_then(|path| {
                clustersim_manifest::inputs::note(path);
                saved::unpack(&std::fs::read(path).ok()?).ok()
            });
            crate::hindsight::collect(&served.inputs, record.as_ref())
        });
        if hindsight.has_record {
            self.resolve_field("served.hindsight", &json!(hindsight).to_string().into());
        } else {
            let message = format!(
                "another version recorded the journal, and the {} of that run is not beside it, \
                 so a write may have another outcome",
                saved::FILE
            );
            self.warn(Concern::Other, "served", message);
        }
        Served { hindsight: Some(Arc::new(hindsight)), ..served }
    }

    fn inputs(&mut self, shown: &str, lines: &[&str]) -> Served {
        let (mut inputs, mut last, mut has_end) = (Vec::new(), Duration::ZERO, false);
        let place = |index: usize| Some(Place { line: index as u32 + 1, column: 1 });
        let Some(edition) = lines.first().and_then(|line| journal::edition(line)) else {
            let error = InputError::new(shown, place(0), "", "this is no journal of a known format".to_owned());
            self.errors.push(error.expecting(journal::HEADER));
            return Served::default();
        };
        for (index, line) in lines.iter().enumerate().skip(1) {
            let (at, entry) = match Entry::parse(line).and_then(|(at, entry)| match at {
                _ if has_end => Err("the run has ended before this line".to_owned()),
                at if at < last => Err("the time is earlier than that of the line before".to_owned()),
                at if at > MAX_DURATION => Err("the time is more than 100 years after the start".to_owned()),
                at => Ok((at, entry)),
            }) {
                Ok(parsed) => parsed,
                Err(message) => {
                    self.errors.push(InputError::new(shown, place(index), "", message));
                    break;
                }
            };
            last = at;
            let input = match entry {
                Entry::Request(verb) => OutsideInput::Request(verb),
                Entry::Reader(user) => OutsideInput::Reader(user),
                Entry::Reply { call, reply, .. } => OutsideInput::Reply(call, reply),
                Entry::EndFault(number) => OutsideInput::EndFault(number),
                Entry::Touch(touch) => OutsideInput::Touch(touch),
                Entry::BeginStep(number) => OutsideInput::BeginStep(number),
                Entry::Hit(pod) => OutsideInput::Hit(pod),
                Entry::AddNode(like) => OutsideInput::AddNode(like),
                Entry::Exit(container, code) => OutsideInput::Exit(container, code),
                Entry::Docker(host, connection, input) => OutsideInput::Docker(host, connection, input),
                Entry::Fault { written, workloads } => {
                    let (faults, errors) = self.injected(at, written, workloads);
                    for error in errors.into_vec() {
                        let path = error.path.trim_start_matches("faults[0]").trim_start_matches('.').to_owned();
                        self.errors.push(InputError { file: shown.to_owned(), place: place(index), path, ..error });
                    }
                    faults
                }
                Entry::End { checksum } => {
                    if checksum != lines[..index].iter().copied().fold(0, journal::checksum) {
                        let message = "the journal was edited, so this run may differ from the served one";
                        self.warn(Concern::Other, "served", message.to_owned());
                    }
                    has_end = true;
                    continue;
                }
            };
            inputs.push((self.start + at, input));
        }
        if !has_end {
            let mut message =
                "the journal has no end: its server was killed, still runs, or could not write to the disk".to_owned();
            if self.docker_hosts.is_some() && lines.iter().any(|line| line.starts_with(journal::MASKED)) {
                message += "; it lacks the files, variables and input of its clients, so this run may differ";
            }
            self.warn(Concern::Other, "served", message);
            last = (last + TO_COMPLETE_REQUESTS).min(MAX_DURATION).max(self.duration);
        }
        Served { inputs: inputs.into(), end: Some(self.start + last), edition, ..Served::default() }
    }

    /// Lowers a fault as if the run began after `at`. The result does not depend on other faults,
    /// so the server and a replay get the same one.
    fn injected(&mut self, at: Duration, written: Value, workloads: Vec<Key>) -> (OutsideInput, Errors) {
        let mut errors = Errors::default();
        let alone = json!({ "version": 1, "name": "fault", "faults": [written] });
        crate::validator::validate("", &Node::from_json(&alone), &crate::SCHEMA, &mut errors);
        let fault: file::Fault = match serde_json::from_value(written) {
            Ok(fault) if errors.is_empty() => fault,
            Err(error) if errors.is_empty() => {
                errors.push(InputError::new("", None, "", format!("is not valid: {error}")));
                return (OutsideInput::Faults(Vec::new()), errors);
            }
            Ok(_) | Err(_) => return (OutsideInput::Faults(Vec::new()), errors),
        };
        let before = (self.start, self.duration, self.seed, std::mem::take(&mut self.errors));
        let days = if fault.every.is_some() && fault.until.is_none() { 1 } else { 366 };
        (self.start, self.duration) = (self.start + at, Duration::from_secs(days * 24 * 3600));
        self.seed = stable_hash(&(self.seed, at.nanos()));
        self.random_streams.clear();
        self.workloads_of_clients = Some(workloads);
        let faults =
            match self.docker_hosts.clone().or(self.hosts_beside.clone().filter(|_| self.is_fault_of_hosts(&fault))) {
                Some(_) if fault.image_missing.is_some() => {
                    OutsideInput::HostFaults(Vec::from_iter(self.registry_fault(&fault, "faults[0]", true)))
                }
                Some(hosts) => {
                    OutsideInput::HostFaults(Vec::from_iter(self.host_fault(&fault, "faults[0]", &hosts, true)))
                }
                None => OutsideInput::Faults(self.faults(&[fault]).0),
            };
        self.workloads_of_clients = None;
        errors = std::mem::take(&mut self.errors);
        (self.start, self.duration, self.seed, self.errors) = before;
        (faults, errors)
    }
}
