//! Limits.

use clustersim_protocol::wire::scaling::Scaling;

use super::State;

pub fn check(_node: &str, _fact: &Scaling, _state: &State) -> Option<String> {
    None
}
