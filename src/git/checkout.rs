//! How a checkout differs from the commit that it would become. No call runs a filter or a driver.

use std::path::{Path, PathBuf};

use clustersim_base::SortedSet;

use super::{Blob, Listing, Mode, Revision, command, entries, git};

/// How a revision is related to `HEAD`.
pub enum Ancestry {
    /// It is `HEAD`, an ancestor, or a commit that is being merged.
    Contained,
    /// It is a branch that has moved on since this common ancestor.
    MovedOn(Revision),
    /// It is a tag or a commit beside `HEAD`, or a shallow clone lacks the common ancestor.
    Apart,
}

impl Revision {
    /// `name` is the one by which the revision was found.
    pub fn ancestry(&self, name: &str) -> Ancestry {
        let ask = |arguments: &[&str]| git(&self.top, arguments).unwrap_or_default();
        let base = ask(&["merge-base", &self.commit, "HEAD"]);
        // A shallow clone hides the parents of its last commit from `merge-base`.
        let head = ask(&["cat-file", "commit", "HEAD"]);
        let is_parent =
            head.lines().take_while(|line| !line.is_empty()).any(|it| it.strip_prefix("parent ") == Some(&self.commit));
        if base == self.commit || is_parent || ask(&["merge-base", &self.commit, "MERGE_HEAD"]) == self.commit {
            return Ancestry::Contained;
        }
        let full_name = ask(&["rev-parse", "--verify", "--symbolic-full-name", "--end-of-options", name]);
        let is_branch = full_name.starts_with("refs/heads/") || full_name.starts_with("refs/remotes/");
        if is_branch && !base.is_empty() {
            Ancestry::MovedOn(Revision { top: self.top.clone(), commit: base })
        } else {
            Ancestry::Apart
        }
    }

    /// The files of the index that the working tree lacks without a deletion: those outside of a
    /// sparse checkout, and the links that `core.symlinks=false` writes as plain files.
    pub fn not_checked_out(&self) -> Result<Listing, String> {
        let has_no_links = git(&self.top, &["config", "--type=bool", "core.symlinks"]).as_deref() == Ok("false");
        let mut listing = Listing { repositories: vec![self.top.clone()], ..Listing::default() };
        for line in entries(&self.top, &["ls-files", "--stage", "-t", "-z"])? {
            let Some((fields, path)) = line.split_once('\t') else { continue };
            let [flag, mode, id, _] = Vec::from_iter(fields.split(' '))[..] else { continue };
            let on_disk = self.top.join(path).symlink_metadata();
            let is_sparse = flag == "S" && mode != "160000" && on_disk.is_err();
            let mode = Mode::parse(mode);
            if is_sparse || (has_no_links && mode == Mode::Link && on_disk.is_ok_and(|it| it.is_file())) {
                listing.tracked.insert(path.to_owned(), Blob { mode, id: id.to_owned(), repository: 0 });
            }
        }
        Ok(listing)
    }

    /// The submodules that have another commit than in this revision, and are not checked out.
    pub fn changed_absent_submodules(&self) -> Result<Vec<String>, String> {
        let compare = ["diff-index", "--cached", "--name-only", "--ignore-submodules=none", "-z", &self.commit, "--"];
        let changed = entries(&self.top, &compare)?;
        let index = entries(&self.top, &["ls-files", "--stage", "-z"])?;
        let mut submodules = Vec::new();
        for (fields, path) in index.iter().filter_map(|line| line.split_once('\t')) {
            let is_absent = fields.starts_with("160000") && !self.top.join(path).join(".git").exists();
            if is_absent && changed.iter().any(|other| other == path) {
                submodules.push(path.to_owned());
            }
        }
        Ok(submodules)
    }

    /// The files of the working tree whose CRLF a commit would turn into LF.
    pub fn converted_files(&self) -> Result<SortedSet<String>, String> {
        let setting = git(&self.top, &["config", "core.autocrlf"]).unwrap_or_default().to_lowercase();
        let is_automatic = ["true", "input", "yes", "on", "1"].contains(&setting.as_str());
        let lines = entries(&self.top, &["ls-files", "--eol", "--cached", "--others", "--exclude-standard", "-z"])?;
        let converted = lines
            .iter()
            .filter_map(|line| line.split_once('\t'))
            .filter(|(state, _)| is_converted(state, is_automatic));
        Ok(converted.map(|(_, path)| path.to_owned()).collect())
    }
}

/// Reads the state that `git ls-files --eol` prints. A file that has CRLF in the index stays.
fn is_converted(state: &str, is_automatic: bool) -> bool {
    let [index, working, attribute, ..] = Vec::from_iter(state.split_whitespace())[..] else { return false };
    let is_text = attribute.starts_with("attr/text") || (attribute == "attr/" && is_automatic);
    is_text && ["w/crlf", "w/mixed"].contains(&working) && !["i/crlf", "i/mixed"].contains(&index)
}

impl Listing {
    /// The paths whose content differs in another listing, or that only one has.
    pub fn differences<'l>(&'l self, other: &'l Listing) -> SortedSet<&'l String> {
        let id = |listing: &'l Listing, path: &String| listing.tracked.get(path).map(|blob| &blob.id);
        self.tracked.keys().chain(other.tracked.keys()).filter(|path| id(self, path) != id(other, path)).collect()
    }
}

/// Merges the changes from `base` to `theirs` into the content of `ours`. `None` for a conflict.
pub fn merge_files(folder: &Path, [ours, base, theirs]: [&PathBuf; 3]) -> Option<Vec<u8>> {
    let output = command(folder).args(["merge-file", "--stdout", "--"]).args([ours, base, theirs]).output().ok()?;
    output.status.success().then_some(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_override_autocrlf() {
        for (state, expected) in [
            ("i/lf w/crlf attr/", [false, true]),
            ("i/ w/mixed attr/text=auto eol=crlf", [true, true]),
            ("i/lf w/crlf attr/-text", [false, false]),
            ("i/crlf w/crlf attr/text=auto", [false, false]),
            ("i/-text w/-text attr/", [false, false]),
        ] {
            assert_eq!([false, true].map(|is_automatic| is_converted(state, is_automatic)), expected, "{state}");
        }
    }
}
