//! Reads the state of nodes and pods that is in no object, for logs and metrics.

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_objects::kinds::service::selects;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::{Commands, PodIp};
use clustersim_objects::{Container, Key, Kind, Pod};
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_protocol::wire::{Address, NodeId};
use std::sync::Arc;

use crate::host::sim::Run;
use crate::models::script::{PlainCommand, Script};
use crate::models::workload::Behaviour;

/// What happens to a connection from the control plane to a kubelet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reach {
    Answers,
    /// The machine runs, but the kubelet doesn't.
    Refuses,
    /// The machine is off, frozen or cut off, or the node has no machine, or the kubelet is paused.
    Silent,
}

impl Run {
    pub fn reach_kubelet(&self, node: &Name) -> Reach {
        let Some((number, node)) = self.nodes().enumerate().find(|(_, it)| it.shape.name == *node) else {
            return Reach::Silent;
        };
        let machine = &self.engine.host.machines[node.machine.0 as usize];
        let kubelet = Address::Kubelet(NodeId(number as u32));
        if !machine.runs() || machine.lost_api_at.is_some() || self.engine.is_frozen(kubelet) {
            Reach::Silent
        } else if self.engine.is_up(kubelet) {
            Reach::Answers
        } else {
            Reach::Refuses
        }
    }

    pub fn behaviour_of(&self, pod: &Pod) -> &Behaviour {
        self.engine.host.workloads.of(&PodIdentity::of(pod))
    }

    /// The plain command that an attempt of a container runs, and how long its preStop hook takes.
    pub fn plain_command(&self, pod: &Pod, container: &Container, attempt: u32) -> Option<(PlainCommand, Duration)> {
        let index = pod.spec.all_containers().iter().position(|other| other.name == container.name)? as u16;
        let script = self.engine.host.runtimes.iter().find_map(|(_, runtime)| runtime.script_of(&pod.meta.uid, index));
        let mut commands = match script {
            Some(script) => script.main.as_ref().map(|_| Commands::clone(&script.commands))?,
            None => pod.spec.commands(container, Instance::Pod(pod))?,
        };
        let behaviour = self.behaviour_of(pod);
        let init = !container.is_sidecar() && pod.spec.init_containers.contains(container);
        let is_replaced = behaviour.replaces(behaviour.entry(&container.name, &container.image), init, &commands);
        let (mut concealed, mut real) = self.surroundings(pod, container, attempt)?;
        Arc::make_mut(&mut concealed).use_image(container, &commands.image);
        real.use_image(container, &commands.image);
        commands.surroundings = Some(concealed);
        let main = PlainCommand::find(&commands).filter(|main| !is_replaced && !main.cannot_start())?;
        let main = main.for_output(&commands, &real);
        let sleep = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref()?.sleep_seconds());
        let hook = Script::read(&Commands { main: None, surroundings: None, ..commands }).pre_stop;
        let rest = hook.and_then(|hook| hook.command()).map_or(Duration::ZERO, |command| command.takes);
        Some((main, Duration::from_secs(sleep.unwrap_or(0)) + rest))
    }

    /// The requests per second, in thousandths, that pods receive from the clients of the scenario:
    /// the ready pods of a Service have equal shares.
    pub fn requests_milli(&self) -> SortedMap<PodIp, u64> {
        let (now, observer, mut all) = (self.engine.now(), self.engine.actors.observer(), SortedMap::new());
        for source in self.engine.host.request_sources.iter().filter(|source| (source.start..source.end).contains(&now))
        {
            let Some(service) = observer.get(&source.service).and_then(|it| it.object.as_service()) else { continue };
            let is_near = |key: &Key| key.kind() == Kind::Pod && key.namespace() == source.service.namespace();
            let pods = observer.objects().values().filter(|it| is_near(&it.key)).filter_map(|it| it.object.as_pod());
            let ready = pods
                .filter(|pod| pod.is_active() && pod.is_ready() && selects(&service.spec.selector, &pod.meta.labels));
            let addresses: Vec<PodIp> = ready.filter_map(|pod| pod.status.pod_ip).collect();
            for address in &addresses {
                *all.entry(*address).or_default() += source.rate_milli / addresses.len() as u64;
            }
        }
        all
    }
}
