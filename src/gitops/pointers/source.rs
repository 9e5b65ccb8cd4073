//! Whether the Git source of a pointer is this repository.
//!
//! A source counts if it has the repository name of a remote. Without a remote, it counts if the
//! first folder of its path exists.

use std::path::{Path, PathBuf};

use super::unit::Unit;
use crate::addresses::{is_remote, public};
use crate::copies::Side;
use crate::files::{Checkout, joined};

pub struct GitSource<'a> {
    pub url: &'a str,
    pub revision: String,
    /// Whether the revision is a tag or a commit, which a merge does not move.
    pub is_pinned: bool,
    /// Whether it is this repository, whatever its address.
    pub is_own: bool,
}

/// Forks and mirrors differ in all other parts of the address.
fn repository_name(url: &str) -> String {
    let last = url.trim_end_matches('/').rsplit(['/', ':']).next().unwrap_or_default();
    last.trim_end_matches(".git").to_lowercase()
}

impl GitSource<'_> {
    /// Argo CD has one field for branches, tags and commits.
    pub fn of_argo(url: &str, revision: String) -> GitSource<'_> {
        let is_commit = revision.len() >= 7 && revision.chars().all(|letter| letter.is_ascii_hexdigit());
        let is_version = revision.trim_start_matches('v').starts_with(char::is_numeric);
        GitSource {
            url,
            is_pinned: is_commit || is_version || revision.starts_with("refs/tags/"),
            revision,
            is_own: false,
        }
    }

    /// The path in this repository, or why it is elsewhere. The unit notes what is assumed.
    pub fn path(&self, checkout: Checkout, written: &str, unit: &mut Unit) -> Result<PathBuf, String> {
        let path = joined(Path::new(""), written.trim_start_matches('/')).ok_or("its path leaves the repository")?;
        let remotes =
            Vec::from_iter(checkout.files.copies.remotes.iter().filter(|it| is_remote(it) && !it.starts_with("file:")));
        let is_named = self.is_own || remotes.iter().any(|it| repository_name(it) == repository_name(self.url));
        let first: PathBuf = path.components().take(1).collect();
        let exists = Side::BOTH.iter().any(|side| checkout.files.of(*side).full(&first).exists());
        if !is_named && (!remotes.is_empty() || !exists) {
            return Err(format!("it is in another repository, {}", public(self.url)));
        } else if self.is_pinned {
            return Err(format!("it is pinned to {}", self.revision));
        } else if !is_named {
            unit.assumptions.push(format!("{} is this repository, which has no remote", public(self.url)));
        }
        let branch = self.revision.trim_start_matches("refs/heads/");
        let branch = if ["HEAD", "main", "master"].contains(&branch) { "" } else { branch };
        if !branch.is_empty() {
            unit.assumptions.push(format!("the change reaches the branch {branch}"));
        }
        unit.order.branch = Some(format!("{} {branch}", self.url.trim_end_matches(".git")));
        Ok(path)
    }
}
