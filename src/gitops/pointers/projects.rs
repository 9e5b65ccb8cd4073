//! What an AppProject of Argo CD permits: `app_project_types.go`.
//!
//! In `sourceRepos`, `*` ends at a slash unless it stands alone, and `**` does not.

use clustersim_objects::print::look::Look;
use clustersim_whatif::change::input::Document;
use serde_json::Value;

use super::argo;
use super::glob::{matches, matches_path};

pub const LOCAL_NAME: &str = "in-cluster";
pub const LOCAL_SERVER: &str = "https://kubernetes.default.svc";

pub struct Project<'a> {
    pub project: &'a Value,
    /// The spec of one of its Applications.
    pub application: &'a Value,
}

/// Whether one pattern matches, and none with `!` does.
fn is_permitted(patterns: &[String], is_match: impl Fn(&str) -> bool) -> bool {
    let is_denied = patterns.iter().filter_map(|pattern| pattern.strip_prefix('!')).any(&is_match);
    !is_denied && patterns.iter().any(|pattern| pattern.starts_with('!') || pattern == "*" || is_match(pattern))
}

/// `NormalizeGitURL`.
fn normalized(url: &str) -> String {
    let url = url.trim().to_lowercase();
    let url = if url.contains('@') && !url.contains("://") {
        url.replacen(':', "/", 1)
    } else {
        url.replacen("ssh://", "", 1)
    };
    url.trim_end_matches(".git").to_owned()
}

impl Project<'_> {
    fn forbids(&self, what: &str) -> String {
        format!("the AppProject {} does not permit {what}", self.project.text("metadata.name"))
    }

    /// Why the sources or the destination of the Application are not permitted.
    pub fn refusals(&self) -> Vec<String> {
        let mut all = Vec::new();
        let repositories =
            Vec::from_iter(self.project.list("spec.sourceRepos").iter().map(|it| normalized(it.text(""))));
        for url in argo::sources(self.application).iter().filter_map(|source| source["repoURL"].as_str()) {
            if !is_permitted(&repositories, |pattern| matches_path(pattern, &normalized(url))) {
                all.push(self.forbids(&format!("the repository {}", crate::addresses::public(url))));
            }
        }
        all.extend(self.refusal_of_namespace(self.application.text("destination.namespace")));
        all
    }

    fn refusal_of_namespace(&self, namespace: &str) -> Option<String> {
        let own = ["name", "server"].map(|field| self.application["destination"].text(field));
        let [name, server] =
            if own[0] == LOCAL_NAME || own[1] == LOCAL_SERVER { [LOCAL_NAME, LOCAL_SERVER] } else { own };
        // Only Argo CD knows the server of another cluster's name, and the reverse.
        let may_be = |pattern: String, own: &str, local: &str| {
            !pattern.is_empty()
                && if own.is_empty() { pattern != local } else { is_permitted(&[pattern], |it| matches(it, own)) }
        };
        let is_for_cluster = |entry: &&Value| {
            may_be(entry.plain("name"), name, LOCAL_NAME) || may_be(entry.plain("server"), server, LOCAL_SERVER)
        };
        let entries = self.project.list("spec.destinations").iter().filter(is_for_cluster);
        let patterns = Vec::from_iter(entries.map(|entry| entry.plain("namespace")));
        (!is_permitted(&patterns, |pattern| matches(pattern, namespace)))
            .then(|| self.forbids(&format!("the namespace \"{namespace}\" in its cluster")))
    }

    /// If the scope of the object is not known, it must be forbidden in both.
    pub fn refusal_of(&self, document: &Document, is_namespaced: Option<bool>) -> Option<String> {
        let [group, kind, namespace, name] = document.id();
        let spec = &self.project["spec"];
        let is_listed = |list: &str| {
            spec.list(list).iter().any(|entry| {
                matches(entry.text("group"), group)
                    && matches(entry.text("kind"), kind)
                    && (entry.text("name").is_empty() || matches(entry.text("name"), name))
            })
        };
        let in_cluster = is_listed("clusterResourceWhitelist") && !is_listed("clusterResourceBlacklist");
        let in_namespace = (!spec.has("namespaceResourceWhitelist") || is_listed("namespaceResourceWhitelist"))
            && !is_listed("namespaceResourceBlacklist");
        match is_namespaced {
            Some(false) | None if in_cluster => None,
            Some(true) | None if in_namespace => self.refusal_of_namespace(namespace),
            Some(_) | None => Some(self.forbids(&format!("the kind {kind}"))),
        }
    }
}

/// Whether the `new` project may forbid an object that the `old` one permits.
pub fn may_be_stricter(old: Option<&Value>, new: Option<&Value>) -> bool {
    let Some(new) = new.map(|project| &project["spec"]) else { return false };
    let Some(old) = old.map(|project| &project["spec"]) else { return true };
    let is_wildcard = |entry: &Value| entry.pairs("").iter().all(|(_, value)| *value == "*");
    let loses = |from: &Value, to: &Value, list: &str| {
        !to.list(list).iter().any(is_wildcard) && from.list(list).iter().any(|entry| !to.list(list).contains(entry))
    };
    let is_new_denial = |entry: &Value| entry.to_string().contains('!') && !old.list("destinations").contains(entry);
    ["destinations", "clusterResourceWhitelist", "namespaceResourceWhitelist"].iter().any(|list| loses(old, new, list))
        || ["clusterResourceBlacklist", "namespaceResourceBlacklist"].iter().any(|list| loses(new, old, list))
        || (new.has("namespaceResourceWhitelist") && !old.has("namespaceResourceWhitelist"))
        || new.list("destinations").iter().any(is_new_denial)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_wins_over_any_permission() {
        for (patterns, expected) in [("sh*", true), ("web", false), ("!web", true), ("* !shop", false)] {
            assert_eq!(
                is_permitted(&Vec::from_iter(patterns.split(' ').map(str::to_owned)), |it| matches(it, "shop")),
                expected,
                "{patterns}"
            );
        }
    }

    #[test]
    fn both_spellings_of_ssh_name_one_repository() {
        assert_eq!(normalized("git@Git.example:team/fleet.git"), normalized("ssh://git@git.example/team/fleet"));
    }
}
