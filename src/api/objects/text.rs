//! Reasons, messages and condition types.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use lean_string::LeanString;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An immutable text that is usually a constant of the program, and often empty. Neither a constant
/// nor a clone allocates.
#[derive(Clone, Default, Eq)]
pub struct Text(LeanString);

impl Text {
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl PartialEq<str> for Text {
    /// Most comparisons end without `memcmp`. For an empty `str`, that function reads from a
    /// dangling address under a mask, which takes some processors hundreds of cycles.
    #[inline]
    fn eq(&self, other: &str) -> bool {
        clustersim_base::name::same_text(self.as_str(), other)
    }
}

impl PartialEq<&str> for Text {
    #[inline]
    fn eq(&self, other: &&str) -> bool {
        *self == **other
    }
}

impl PartialEq for Text {
    #[inline]
    fn eq(&self, other: &Text) -> bool {
        *self == *other.as_str()
    }
}

impl Ord for Text {
    fn cmp(&self, other: &Text) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Text) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Borrow<str> for Text {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl Deref for Text {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        &self.0
    }
}

impl AsRef<str> for Text {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl From<&'static str> for Text {
    #[inline]
    fn from(text: &'static str) -> Text {
        Text(LeanString::from_static_str(text))
    }
}

impl From<String> for Text {
    fn from(text: String) -> Text {
        Text(if text.is_empty() { LeanString::new() } else { text.into() })
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Text, D::Error> {
        String::deserialize(deserializer).map(Text::from)
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::stable_hash;

    use super::*;

    #[test]
    fn constants_and_composed_texts_compare_and_hash_as_strings() {
        let all = [
            "",
            "Ready",
            "Reads",
            "Heady",
            "Initialized",
            "Initializer",
            "initialized",
            "PodReadyToStartContainers",
            "PodReadyToStartContainerz",
        ];
        for one in all {
            assert_eq!(stable_hash(&Text::from(one)), stable_hash(one));
            for other in all {
                let (constant, composed) = (Text::from(one), Text::from(other.to_owned()));
                assert_eq!(constant == composed, one == other, "{one:?} and {other:?}");
            }
        }
    }
}
