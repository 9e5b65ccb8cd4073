//! The limits of a project. All are our choice, and lie far above public projects.

use std::cell::Cell;

use clustersim_manifest::{Node, Value};

/// The size of a Compose file, a file of variables or a Dockerfile.
pub const MAX_FILE_BYTES: usize = 8 << 20;
/// The services of a project, with those of the files that it includes.
pub const MAX_SERVICES: usize = 500;
/// The containers of a project.
pub const MAX_CONTAINERS: u64 = 1000;
/// The ports of all services. Each member of a range counts.
pub const MAX_PORTS: usize = 300_000;
/// Files that include each other in a row, and services that extend each other in a row.
pub const MAX_CHAIN: usize = 50;
/// The depth of variables in the defaults of other variables.
pub const MAX_NESTING: usize = 100;
/// The size of a text after its variables are filled in. Linux passes at most 128 KiB of a
/// variable or an argument to a program.
pub const MAX_FILLED_BYTES: usize = 1 << 20;

const MAX_VALUES: usize = 1_000_000;
const MAX_TEXT_BYTES: usize = 32 << 20;

/// Counts the work of reading a project. Variables, `include` and `extends` copy values, so a small
/// file can stand for any number of them.
#[derive(Default)]
pub struct Budget {
    values: Cell<usize>,
    bytes: Cell<usize>,
}

impl Budget {
    /// Counts values and bytes of text. The error names the limit.
    pub fn spend(&self, values: usize, bytes: usize) -> Result<(), String> {
        self.values.set(self.values.get() + values);
        self.bytes.set(self.bytes.get() + bytes);
        let limit = if self.values.get() > MAX_VALUES {
            format!("{MAX_VALUES} values")
        } else if self.bytes.get() > MAX_TEXT_BYTES {
            format!("{} MiB of text", MAX_TEXT_BYTES >> 20)
        } else {
            return Ok(());
        };
        Err(format!("the project exceeds the limit of {limit}, with all copies by variables, include and extends"))
    }

    /// Counts a tree that is about to be copied or checked.
    pub fn spend_on(&self, node: &Node) -> Result<(), String> {
        match &node.value {
            Value::Null | Value::Bool(_) | Value::Number(_) => self.spend(1, 0),
            Value::String(text) => self.spend(1, text.len()),
            Value::List(items) => {
                items.iter().try_for_each(|item| self.spend_on(item))?;
                self.spend(1, 0)
            }
            Value::Map(entries) => {
                entries.iter().try_for_each(|entry| self.spend_on(&entry.node))?;
                self.spend(1, entries.iter().map(|entry| entry.key.len()).sum())
            }
        }
    }
}
