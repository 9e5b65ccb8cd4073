//! Settings.

use clustersim_autoscalers::catalog::Catalog;
use clustersim_autoscalers::pools::Config;
use clustersim_base::{Name, SortedMap};
use clustersim_protocol::wire::scaling::Owner;

impl super::Lowering<'_> {
    pub fn node_pools(
        &mut self,
        written: &crate::file::Karpenter,
        _: &Catalog,
        _: &mut SortedMap<Name, Owner>,
    ) -> Config {
        Config { deployment: self.autoscaler_deployment(&written.deployment, "autoscaling"), ..Config::default() }
    }
}
