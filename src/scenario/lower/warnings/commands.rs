//! Names the commands of containers that are not simulated, and those that are certain to fail.

use std::collections::BTreeMap;

use clustersim_base::words::some_of;
use clustersim_base::{Map, Name, SortedMap, SortedSet, stable_hash};
use clustersim_manifest::Concern;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Container, Reference};
use clustersim_simulator::engine::plan::{Behaviour, behaviour_of};
use clustersim_simulator::models::listeners;
use clustersim_simulator::models::script::{Duty, Script, duties};

use crate::lower::Lowering;

const UNKNOWN: &str = "the commands of {} are not simulated: containers are assumed to run until they are stopped, \
                       and init containers to succeed";
const UNKNOWN_PROBE: &str = "the exec probes of {} are not simulated: they are assumed to succeed";
const UNKNOWN_HOOK: &str =
    "the hooks of {} are not simulated: they are assumed to succeed, and to wait only where they sleep";
const NO_SERVER: &str = "the probes of {} over the network fail, because the command opens no port; a behaviour with \
                         serviceTime lets it stand in for a server";
const UNDECLARED: &str = "the probes of {} are assumed to fail, because the pod does not declare their port";
const UNREAD: &str = "the probes of {} over the network are assumed to succeed, because the settings or the files of the \
                      server are not read";
const ARGUMENTS: &str = "the entrypoints of the images of {} are assumed to run their arguments";
const CUT: &str = "the loops of {} are too long to follow: they are assumed to run on, and to change nothing more";

impl Lowering<'_> {
    /// Whether the table of images counts for a container. A dump may show otherwise.
    fn believes(&self, behaviour: Option<&Behaviour>, container: &Container) -> bool {
        !self.has_dump && behaviour.is_none_or(|behaviour| behaviour.believes(&container.name, &container.image))
    }

    pub fn commands(&mut self, behaviours: &BTreeMap<Name, Behaviour>) {
        let (mut assumed, mut flaws) = (SortedMap::<&str, SortedSet<String>>::new(), Vec::new());
        let mut known = Map::default();
        let mut checked = SortedSet::new();
        for (key, object) in self.written_objects() {
            let Some(spec) = object.pod_spec() else { continue };
            let behaviour = behaviour_of(behaviours, key.namespace(), key.name());
            if spec.lasting_containers().all(|container| self.believes(behaviour, container))
                && checked.insert(stable_hash(spec))
                && let Some((container, why)) = listeners::flaw(spec, Instance::AllOf(object))
            {
                flaws.push(format!("{}: the container {} fails: {why}", Reference::to(key), container.name));
                // Each copy of a flawed template gets its warning.
                checked.remove(&stable_hash(spec));
            }
            for (container, duty) in duties(spec) {
                let probes_mounts = container.rest.get("volumeMounts").is_some() && probes(container).next().is_some();
                if container.is_default_server() && !probes_mounts && self.believes(behaviour, container) {
                    continue;
                }
                let has_command = ["command", "args"].iter().any(|field| container.rest.get(field).is_some());
                let Some(commands) = spec.commands(container, Instance::Example).or(has_command.then(Default::default))
                else {
                    continue;
                };
                if behaviour.is_some_and(|behaviour| behaviour.overrules(container, duty, &commands)) {
                    continue;
                }
                let is_described = behaviour.is_some_and(|behaviour| !behaviour.is_end_assumed);
                let script = known.entry(stable_hash(&commands)).or_insert_with(|| Script::read(&commands));
                let is_server = script.listener.is_main && self.believes(behaviour, container);
                let is_unknown = |kind: usize| {
                    script.probes[kind].is_empty()
                        && (self.has_dump || script.listener.is_main && !is_server || !script.is_live_probe(kind))
                };
                let is_simulated = script.main.is_some() || is_server || !self.has_dump && script.is_wholly_live();
                let may_serve = script.main.is_none()
                    || spec.containers.len() > 1
                    || behaviour.is_some_and(|it| it.of_container(&container.name).describes_server());
                let assumptions = [
                    // A warning of its own names the assumption about a Job.
                    (UNKNOWN, has_command && !is_simulated && (duty == Duty::Prepares || !key.kind().is_finite())),
                    (
                        UNKNOWN_PROBE,
                        !is_described && probes(container).any(|(kind, is_exec)| is_exec && is_unknown(kind)),
                    ),
                    (
                        UNKNOWN_HOOK,
                        [script.post_start, script.pre_stop]
                            .iter()
                            .filter_map(|hook| hook.as_ref()?.command())
                            .any(|it| it.is_assumed),
                    ),
                    (NO_SERVER, !may_serve && commands.probe_requests.iter().any(Option::is_some)),
                    (ARGUMENTS, is_simulated && !commands.image.runs_arguments && container.has_tool_as_argument()),
                    (
                        UNDECLARED,
                        may_serve
                            && !is_server
                            && commands.probe_requests.iter().flatten().any(|port| port.is_undeclared),
                    ),
                    (UNREAD, self.believes(behaviour, container) && listeners::assumes_a_probe(script)),
                    (CUT, script.unknown_after.is_some_and(|age| age < self.duration)),
                ];
                for (text, _) in assumptions.into_iter().filter(|(_, applies)| *applies) {
                    assumed.entry(text).or_default().insert(Reference::to(key).to_string());
                }
                let flaw = script
                    .flaw(duty)
                    .filter(|_| has_command || script.main.is_none() || script.lacking_variable().is_some());
                // The flaw may come from the invented values of the example.
                let flaw =
                    flaw.and_then(|_| Script::read(&spec.commands(container, Instance::AllOf(object))?).flaw(duty));
                flaws.extend(
                    flaw.map(|flaw| format!("{}: the container {} {flaw}", Reference::to(key), container.name)),
                );
            }
        }
        flaws.into_iter().take(3).for_each(|message| self.warn(Concern::Other, "workload", message));
        for (text, names) in assumed {
            self.assume("workload", text.replace("{}", &some_of(names.into_iter())));
        }
    }
}

/// The probes of a container: the position of each in a script, and whether it runs a command.
fn probes(container: &Container) -> impl Iterator<Item = (usize, bool)> {
    let probes = container.probes();
    probes.into_iter().enumerate().filter_map(|(kind, probe)| Some((kind, probe.as_ref()?.exec.is_some())))
}
