//! Lets a test lose, repeat or alter messages, to show that the full checks notice it.

use clustersim_protocol::wire::Message;

/// How the engine treats a message. The message may also have been altered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    None,
    /// The message is never sent.
    Lost,
    Twice,
    /// The message is sent but never delivered.
    LostOnTheWay,
}

/// Decides for each message which bug applies to it.
pub type Plant = Box<dyn FnMut(&mut Message) -> Bug>;

/// The bug of a run; by default none.
#[derive(Default)]
pub struct Planted(pub Option<Plant>);

impl Clone for Planted {
    fn clone(&self) -> Planted {
        assert!(self.0.is_none(), "a run with a planted bug is not forked");
        Planted(None)
    }
}

impl Planted {
    pub fn bug(&mut self, message: &mut Message) -> Bug {
        self.0.as_mut().map_or(Bug::None, |plant| plant(message))
    }
}
