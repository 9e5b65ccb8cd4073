//! The decisions of karpenter.

use clustersim_base::{Stream, Time};
use clustersim_objects::Key;
use clustersim_protocol::client::Change;

use crate::{Context, Notice, Policy};

#[derive(Clone, Debug, Default)]
pub struct Config {
    pub deployment: Option<Key>,
}

pub struct Karpenter(Config);

impl Karpenter {
    pub fn new(config: Config, _stream: Stream) -> Karpenter {
        Karpenter(config)
    }
}

impl Policy for Karpenter {
    fn component(&self) -> &'static str {
        "karpenter"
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

pub const REGISTRATION_TIMEOUT: clustersim_base::Duration = clustersim_base::Duration::from_secs(900);
