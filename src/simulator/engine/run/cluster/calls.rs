//! Passes the calls of real webhooks between the API servers and the host of a served run.

use clustersim_apiserver::webhooks::outside::{CallId, OpenCall, Reply};
use clustersim_objects::{Edition, Key};
use clustersim_protocol::wire::api::Verb;

use super::Cluster;

impl Cluster {
    /// Lets the API servers call the webhooks that an outside client registers with this request.
    pub(crate) fn register_webhooks(&mut self, verb: &Verb) {
        let find = |key: &Key| self.observer.get(key).map(|stored| &*stored.object);
        if let Verb::Submit(submission) = verb
            && self.plan.timings.apiserver.kinds.is_open_since(Edition::Second)
            && self.registered.note(submission, &find)
        {
            self.servers.iter_mut().flatten().for_each(|server| server.allow_calls(self.registered.clone()));
        }
    }

    pub fn has_new_calls(&self) -> bool {
        self.servers.iter().flatten().any(|server| server.has_new_calls())
    }

    /// The calls that have begun since the last time, and still wait for their replies.
    pub fn take_calls(&mut self) -> Vec<OpenCall> {
        self.servers.iter_mut().flatten().flat_map(|server| server.take_calls()).collect()
    }

    /// Returns false if the server doesn't run.
    pub(crate) fn answer_call(&mut self, id: CallId, reply: Reply) -> bool {
        let index = usize::from(id.server.0).checked_sub(1);
        let server = index.and_then(|index| self.servers.get_mut(index)?.as_mut());
        server.is_some_and(|server| server.answer_call(id, reply))
    }
}
