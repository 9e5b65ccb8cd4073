//! The files that Flux leaves out of the artifact of a GitRepository: `SourceIgnoreFilter` in
//! fluxcd/pkg. Unlike in Git, a later `!` can bring back a file of an excluded folder.

use std::path::{Path, PathBuf};

use clustersim_containers::build::glob::Pattern;
use clustersim_objects::print::look::Look;
use serde_json::Value;

use crate::files::{Checkout, joined};

const ALWAYS: &str = ".gitignore .gitmodules .gitattributes";
/// These patterns hold only if the source has none of its own.
const DEFAULTS: &str = "*.jpg *.jpeg *.gif *.png *.wmv *.flv *.tar.gz *.zip .github/ .circleci/ .travis.yml \
    .gitlab-ci.yml appveyor.yml .drone.yml cloudbuild.yaml codeship-services.yml codeship-steps.yml .goreleaser.yml \
    .sops.yaml .flux.yaml";

struct Rule {
    folder: PathBuf,
    pattern: Pattern,
    is_for_folders: bool,
    includes: bool,
}

impl Rule {
    fn parse(folder: &Path, line: &str) -> Option<Rule> {
        let line = line.trim_end();
        if line.is_empty() || line.starts_with('#') {
            return None;
        }
        let path = line.strip_prefix('!').unwrap_or(line).trim_end_matches('/');
        let pattern = if path.contains('/') { path.trim_start_matches('/').to_owned() } else { format!("**/{path}") };
        Some(Rule {
            folder: folder.to_owned(),
            pattern: Pattern::ignore(&pattern).ok()?,
            is_for_folders: line.ends_with('/'),
            includes: line.starts_with('!'),
        })
    }

    fn matches(&self, file: &Path) -> bool {
        let Ok(below) = file.strip_prefix(&self.folder) else { return false };
        let mut paths = below.ancestors().skip(usize::from(self.is_for_folders)).map(Path::to_string_lossy);
        paths.any(|path| !path.is_empty() && self.pattern.matches(&path))
    }
}

pub struct SourceIgnore {
    rules: Vec<Rule>,
    /// If it has entries, only these folders are checked out.
    sparse: Vec<PathBuf>,
}

impl SourceIgnore {
    /// `spec` is that of the GitRepository.
    pub fn read(checkout: Checkout, spec: &Value) -> SourceIgnore {
        let root = Path::new("");
        let mut rules = Vec::new();
        for file in &checkout.files.ignore_files {
            let folder = file.parent().unwrap_or(root);
            rules.extend(checkout.file(file).text.lines().filter_map(|line| Rule::parse(folder, line)));
        }
        rules.extend(spec.text("ignore").lines().filter_map(|line| Rule::parse(root, line)));
        let defaults = if rules.is_empty() { DEFAULTS } else { "" };
        rules.splice(..0, ALWAYS.split(' ').chain(defaults.split(' ')).filter_map(|line| Rule::parse(root, line)));
        let sparse = spec.list("sparseCheckout").iter().filter_map(|folder| joined(root, folder.text(""))).collect();
        SourceIgnore { rules, sparse }
    }

    pub fn excludes(&self, file: &Path) -> bool {
        let is_checked_out = self.sparse.is_empty() || self.sparse.iter().any(|folder| file.starts_with(folder));
        !is_checked_out || self.rules.iter().rfind(|rule| rule.matches(file)).is_some_and(|rule| !rule.includes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_pattern_that_matches_a_file_or_a_folder_above_it_decides() {
        for (folder, patterns, expected) in [
            ("", "web.yaml", true),
            ("", "/web.yaml", false),
            ("", "#web.yaml", false),
            ("", "shop/", true),
            ("", "web.yaml/", false),
            ("", "shop/web.yaml", false),
            ("apps", "shop/web.yaml", true),
            ("other", "*", false),
            ("", "apps/**/*.yaml", true),
            ("", "/* !/apps/shop", false),
            ("", "!/apps/shop /*", true),
        ] {
            let rules = patterns.split(' ').filter_map(|line| Rule::parse(folder.as_ref(), line)).collect();
            let ignore = SourceIgnore { rules, sparse: Vec::new() };
            assert_eq!(ignore.excludes("apps/shop/web.yaml".as_ref()), expected, "{patterns}");
        }
    }
}
