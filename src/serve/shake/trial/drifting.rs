//! Plays the faults `deletedObject` and `editedObject`.

use std::io;
use std::rc::Rc;

use clustersim_protocol::wire::api::Verb;

use super::Trial;
use crate::shake::difference::Difference;
use crate::shake::drift::{self, Drift};
use crate::shake::script::Stage;
use crate::shake::state::Item;

impl Trial {
    /// Changes an object of the controller if such a fault is due. Returns what it does not undo.
    pub(super) async fn drift_between_steps(&mut self, stage: &Stage) -> io::Result<Vec<Difference>> {
        let order = Rc::clone(&self.order);
        let mut due =
            order.script.faults.iter().enumerate().filter(|(_, fault)| (stage.at..stage.until).contains(&fault.at));
        let found = due.find_map(|(position, fault)| Some((position, fault.client.object.as_deref()?)));
        let Some(((position, object), reference)) = found.zip(order.reference.as_deref()) else {
            return Ok(Vec::new());
        };
        let is_meant = |item: &Item| [reference.title(item), item.title()].contains(&object.title());
        let target = self.link.inspect(|run| self.state.find(run, &is_meant));
        let change = target.and_then(|(key, document)| Drift::new(object, key, &document, &self.state.items()));
        let Some((drift, submission)) = change else { return Ok(Vec::new()) };
        // The API server or a webhook may protect the object. The fault then has not fired.
        if self.link.ask(Verb::Submit(Box::new(submission))).await.is_err() {
            return Ok(Vec::new());
        }
        self.drift = Some(drift);
        self.outcome.has_drifted = true;
        self.fire(position);
        let lasting = self.settle(stage).await?;
        let is_optional = |path: &&String| !drift::is_managed(reference, &object.title(), path);
        let is_only_edit = matches!(lasting[..], [Difference::NotRestored { .. }]);
        let Some(path) = object.field.as_ref().filter(is_optional).filter(|_| is_only_edit) else { return Ok(lasting) };
        if self.is_restored_by_restart(stage).await? {
            return Ok(lasting);
        }
        self.outcome.unmanaged = Some(format!("{}:{path}", object.title()));
        Ok(Vec::new())
    }

    async fn is_restored_by_restart(&mut self, stage: &Stage) -> io::Result<bool> {
        self.controller.note("a restart shows whether the controller manages the field");
        self.controller.hold();
        self.note_impulse();
        Ok(self.settle(stage).await?.is_empty())
    }
}
