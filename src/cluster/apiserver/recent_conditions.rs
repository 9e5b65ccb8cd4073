//! Lets pods with equal conditions share one list. The conditions are the largest part of a version
//! of a pod, and their times are whole seconds, so pods that start together have the same.

use std::sync::Arc;

use clustersim_base::{Set, Time};
use clustersim_objects::{Condition, List, Object};

/// The conditions of the pods that were written in the current second.
#[derive(Clone, Default)]
pub struct RecentConditions {
    second: Time,
    lists: Set<List<Condition>>,
}

impl RecentConditions {
    /// Returns an equal object.
    pub fn share(&mut self, now: Time, mut object: Arc<Object>) -> Arc<Object> {
        if let Some(Object::Pod(pod)) = Arc::get_mut(&mut object) {
            if self.second != now.truncate_to_second() {
                self.second = now.truncate_to_second();
                self.lists.clear();
            }
            let conditions = &mut pod.status.conditions;
            if let Some(known) = self.lists.get(&*conditions) {
                conditions.clone_from(known);
            } else {
                conditions.shrink_to_fit();
                self.lists.insert(conditions.clone());
            }
        }
        object
    }
}
