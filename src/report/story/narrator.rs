//! The stories of many topics of one record, for the page.

use clustersim_base::Time;
use clustersim_simulator::engine::record::Record;

use super::facts::{self, Line};
use super::{Topic, World, conclusion};

/// Holds what all stories at one instant share.
pub struct Narrator<'r> {
    world: World<'r>,
    outages: Vec<String>,
}

impl<'r> Narrator<'r> {
    pub fn new(record: &'r Record, at: Time) -> Narrator<'r> {
        let world = World::new(record, at);
        Narrator { outages: conclusion::outages(&world), world }
    }

    pub fn conclusion(&self, topic: &Topic) -> Vec<String> {
        conclusion::sentences(&self.world, topic, &self.outages)
    }

    pub fn lines(&self, topic: &Topic) -> Vec<Line<'r>> {
        facts::lines(self.world.record, topic, &facts::about(self.world.record, topic))
    }
}
