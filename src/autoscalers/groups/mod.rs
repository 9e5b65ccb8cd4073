//! The decisions of cluster-autoscaler.

use clustersim_base::{Stream, Time};
use clustersim_objects::Key;
use clustersim_protocol::client::Change;

use crate::{Context, Notice, Policy};

#[derive(Clone, Debug, Default)]
pub struct Config {
    pub deployment: Option<Key>,
    pub max_node_provision_time: clustersim_base::Duration,
    pub groups: Vec<Group>,
}

#[derive(Clone, Debug)]
pub struct Group {
    pub name: clustersim_base::Name,
    pub min: u32,
}

pub struct ClusterAutoscaler(Config);

impl ClusterAutoscaler {
    pub fn new(config: Config, _stream: Stream) -> ClusterAutoscaler {
        ClusterAutoscaler(config)
    }
}

impl Policy for ClusterAutoscaler {
    fn component(&self) -> &'static str {
        "cluster-autoscaler"
    }

    fn deployment(&self) -> Option<&Key> {
        self.0.deployment.as_ref()
    }

    fn changed(&mut self, _change: &Change, _cx: &mut Context<'_>) {}

    fn noticed(&mut self, _notice: &Notice, _cx: &mut Context<'_>) {}

    fn start(&mut self, _cx: &mut Context<'_>) {}

    fn deadline(&self) -> Time {
        Time::NEVER
    }

    fn run(&mut self, _cx: &mut Context<'_>) {}
}
