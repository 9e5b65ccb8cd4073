//! Lowers the field `served`.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::ServedKinds;
use clustersim_simulator::engine::plan::{Plan, Served};

use super::{Lowering, implied};
use crate::file;

impl Lowering<'_> {
    /// Opens the cluster of a finished plan to outside clients.
    pub(super) fn served(&mut self, written: &file::Served, plan: &mut Plan) {
        let implied = implied::definitions(plan).into_iter().chain(implied::storage_class(plan));
        plan.workload.extend(implied.map(Arc::new));
        let kinds = ServedKinds::open(plan.manifests());
        plan.timings.set_kinds(kinds);
        let mut known = vec!["scheduler"];
        known.extend(clustersim_controllers::names(&plan.timings.controllers));
        for (index, name) in written.without.iter().enumerate() {
            let is_meant = |known: &&&str| **known == name || known.strip_suffix("-controller") == Some(name);
            match known.iter().find(is_meant) {
                Some(&"scheduler") => plan.schedulers.clear(),
                Some(controller) => plan.timings.controllers.without.push(Name::new(controller)),
                None => {
                    let short = known.iter().filter_map(|known| known.strip_suffix("-controller"));
                    let all = known.iter().copied().chain(short);
                    self.error(
                        &format!("served.without[{index}]"),
                        format!("there is no component \"{name}\""),
                        |it| it.expecting(format!("one of {}", known.join(", "))).suggesting(name, all),
                    );
                }
            }
        }
        plan.served = Some(Served::default());
    }
}
