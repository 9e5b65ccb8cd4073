//! `docker rename` and `docker update` (moby `daemon/rename.go` and `update.go`).

use clustersim_base::{Name, Time};

use super::container::RestartManager;
use super::resources::Resources;
use super::steps::Flow;
use super::{Engine, Failure, check_name};
use crate::docker::host::What;
use crate::docker::spec::RestartPolicy;

impl Engine {
    pub(in crate::docker) fn rename(&mut self, now: Time, at: usize, to: Name) -> Flow {
        let container = &self.containers[at];
        if container.spec.name == to {
            return Flow::End(Err(Failure::invalid("Renaming a container with the same name as its current name")));
        }
        if let Err(failure) = check_name(&to, &format!("/{to}")).and_then(|()| self.check_free(&to)) {
            return Flow::End(Err(Failure {
                text: format!("Error when allocating new name: {}", failure.text),
                ..failure
            }));
        }
        // The container counts as running, but its network sandbox is gone until the next run.
        if container.state.restarting {
            let sandbox: String = container.id.chars().rev().collect();
            return Flow::End(Err(Failure::new(format!("sandbox {sandbox} not found"))));
        }
        let from = std::mem::replace(&mut self.containers[at].spec.name, to.clone());
        for note in self.story.notes.iter_mut().filter(|note| note.container == from) {
            note.container = self.containers[at].spec.name.clone();
        }
        self.note(now, at, format!("was renamed from {from}"), self.cause);
        self.enlist_name(now, at);
        self.event(now, at, "rename", &[("oldName", format!("/{from}"))]);
        self.fact(now, &from, What::State(None));
        if self.containers[at].serves {
            self.fact(now, &from, What::Serves(false));
            self.fact(now, &to, What::Serves(true));
        }
        self.containers[at].shown = None;
        self.show(now, at);
        Flow::Next
    }

    pub(in crate::docker) fn update(
        &mut self,
        now: Time,
        at: usize,
        policy: Option<RestartPolicy>,
        new: &Resources,
    ) -> Flow {
        if let Err(text) = new.check(self.machine.cpus, true) {
            return Flow::End(Err(Failure::invalid(text)));
        }
        let container = &mut self.containers[at];
        let mut resources = container.spec.config.resources.clone();
        if let Err(text) = resources.update(new) {
            return Flow::End(Err(Failure::conflict(format!("Cannot update container {}: {text}", container.id))));
        }
        if let Some(policy) = policy {
            if container.spec.auto_remove && policy != RestartPolicy::No {
                let cause = "Restart policy cannot be updated because AutoRemove is enabled for the container";
                return Flow::End(Err(Failure::conflict(format!("Cannot update container {}: {cause}", container.id))));
            }
            container.restarts.set_policy(policy);
        }
        // The process has ended, and the engine does not know it yet. The policy that was set above
        // stays in force for this run, but the container keeps its old one.
        if container.state.running && !container.state.restarting && container.ended.is_some() {
            let text = format!("Cannot update container {}: cannot update a stopped container: unknown", container.id);
            return Flow::End(Err(Failure::new(text)));
        }
        container.spec.restart = policy.unwrap_or(container.spec.restart);
        container.spec.limits = resources.limits();
        container.spec.config.resources = resources;
        container.sandbox.memory = container.spec.limits.memory.unwrap_or(u64::MAX).min(self.machine.memory);
        self.note(now, at, "was updated", self.cause);
        self.event(now, at, "update", &[]);
        Flow::Next
    }

    /// Gives a container a restart manager that continues the count, as after a start of the
    /// engine.
    pub(in crate::docker) fn renew_restarts(&mut self, at: usize) {
        let container = &mut self.containers[at];
        container.restarts = RestartManager::new(container.spec.restart, container.state.restart_count);
    }
}
