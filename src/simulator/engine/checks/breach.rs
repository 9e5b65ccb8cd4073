//! A broken invariant, as the checks report it.

use std::fmt;
use std::ops::Deref;

/// What a check has found. It dereferences to its message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Breach {
    /// The message without its values. It tells the checks apart, so that `sim minimize` knows
    /// whether another run breaks the same invariant.
    pub check: &'static str,
    pub message: String,
}

/// Makes a [`Breach`] from the arguments of `format!`.
macro_rules! breach {
    ($check:literal $($values:tt)*) => {
        $crate::engine::checks::Breach { check: $check, message: format!($check $($values)*) }
    };
}
pub(crate) use breach;

impl Deref for Breach {
    type Target = str;

    fn deref(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl PartialEq<&str> for Breach {
    fn eq(&self, message: &&str) -> bool {
        self.message == *message
    }
}
