//! Expectations about the images of hosts.

use clustersim_base::{Name, SortedMap, Time};

use super::TagChange;

/// Whether a host has an image. Names are spelled as in [`TagChange`].
#[derive(Clone, Debug, PartialEq)]
pub struct ImageClaim {
    pub name: Name,
    pub is_missing: bool,
    /// Another name, which must refer to the same image.
    pub same_as: Option<Name>,
}

/// The short id and the size of each tag's image at a time.
pub fn tags_at(changes: &[TagChange], at: Time) -> SortedMap<&Name, &(Name, u64)> {
    let last: SortedMap<&Name, &TagChange> =
        changes.iter().take_while(|change| change.at <= at).map(|change| (&change.name, change)).collect();
    last.into_iter().filter_map(|(name, change)| Some((name, change.image.as_ref()?))).collect()
}

impl ImageClaim {
    pub fn words(&self) -> String {
        match &self.same_as {
            Some(other) => format!("{} is the same image as {other}", self.name),
            None if self.is_missing => format!("the image {} does not exist", self.name),
            None => format!("the image {} exists", self.name),
        }
    }

    /// Whether the claim is true at a time, and what was seen.
    pub fn judge(&self, changes: &[TagChange], at: Time) -> (bool, String) {
        let id = |name: &Name| {
            let last = changes.iter().rfind(|change| change.at <= at && change.name == *name)?;
            last.image.as_ref().map(|(id, _)| id)
        };
        match (id(&self.name), self.same_as.as_ref().map(|other| (other, id(other)))) {
            (None, _) => (self.is_missing, "there is no such image".to_owned()),
            (Some(own), None) => (!self.is_missing, format!("its id is {own}")),
            (Some(_), Some((other, None))) => (false, format!("there is no image {other}")),
            (Some(own), Some((_, Some(other)))) => (own == other, format!("the ids are {own} and {other}")),
        }
    }
}
