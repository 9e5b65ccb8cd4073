//! The addresses that renderers may contact. A change can't add one.

use std::cell::{OnceCell, RefCell};
use std::path::Path;

use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::copies::Side;
use super::files::{CHART, KUSTOMIZATIONS};
use super::reach::Reach;
use super::render::{Problem, Renderer, output};

/// The value of `--allow-source` for the chart repositories that the earlier commit uses.
const KNOWN: &str = "known";

#[derive(Default)]
pub struct Addresses {
    /// What `helm repo list` prints.
    configured: OnceCell<Value>,
    /// The projects of the earlier commit's remote bases and dependencies.
    downloaded: OnceCell<SortedSet<String>>,
    /// The chart repositories that the earlier commit points to.
    pub pointed_to: RefCell<SortedSet<String>>,
}

/// Parses the value of `--allow-source`.
pub fn source(text: &str) -> Result<String, String> {
    let is_valid = text == KNOWN || (is_remote(text) && !text.ends_with("://"));
    let expected = format!("expected {KNOWN}, or the beginning of an address, as in oci://registry.example/charts");
    is_valid.then(|| text.to_owned()).ok_or(expected)
}

/// Whether Kustomize would take a text for an address.
pub fn is_remote(text: &str) -> bool {
    let text = text.to_lowercase();
    let (first, rest) = text.split_at(text.find(['/', ':', ' ', '\n']).unwrap_or(text.len()));
    rest.starts_with("://")
        || rest.starts_with("::")
        || first == "github.com"
        || (first.contains('@') && !rest.is_empty())
}

/// The address up to the second part of its path, which is a project on most hosts.
fn project(address: &str) -> String {
    let parts = if address.contains("://") { 5 } else { 3 };
    let address = address.split('?').next().unwrap_or_default();
    Vec::from_iter(address.split('/').take(parts)).join("/")
}

fn is_below(address: &str, prefix: &str) -> bool {
    let Some(rest) = address.strip_prefix(prefix.trim_end_matches('/')) else { return false };
    (rest.is_empty() || rest.starts_with(['/', '?'])) && !rest.to_lowercase().replace("%2e", ".").contains("..")
}

/// Whether an OCI registry is on this machine. Only such a registry may lack TLS.
pub fn is_local_registry(address: &str) -> bool {
    let authority = address.strip_prefix("oci://").and_then(|rest| rest.split('/').next()).unwrap_or_default();
    let without_port = authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    ["localhost", "127.0.0.1", "[::1]"].contains(&without_port.map_or(authority, |(host, _)| host))
}

/// An address without its password and query.
pub fn public(address: &str) -> String {
    let address = address.split('?').next().unwrap_or_default();
    match address.split_once("://") {
        Some((scheme, rest)) => format!("{scheme}://{}", rest.rsplit('@').next().unwrap_or(rest)),
        None => address.to_owned(),
    }
}

impl Renderer<'_> {
    /// The name that `helm repo add` has given to a repository.
    pub fn configured_name(&self, address: &str) -> Option<&str> {
        let list = || {
            let printed = output(self.program("helm").ok()?.args(["repo", "list", "--output=json"]), "").ok()?;
            serde_json::from_slice(&printed.stdout).ok()
        };
        let all = self.addresses.configured.get_or_init(|| list().unwrap_or_default()).list("");
        let is_it = |entry: &&Value| entry.text("url").trim_end_matches('/') == address.trim_end_matches('/');
        all.iter().find(is_it).map(|entry| entry.text("name"))
    }

    fn is_allowed(&self, address: &str) -> bool {
        self.options.allow_source.iter().any(|prefix| prefix != KNOWN && is_below(address, prefix))
            || self.configured_name(address).is_some()
    }

    /// Checks the repository of a chart that a pointer or `helmCharts` names.
    pub fn check_chart(&self, repository: &str, chart: &str) -> Result<(), Problem> {
        let is_known = self.options.allow_source.iter().any(|it| it == KNOWN)
            && self.addresses.pointed_to.borrow().contains(repository);
        let is_named = repository.starts_with("oci://") && self.is_allowed(&format!("{repository}/{chart}"));
        if is_known || is_named || self.is_allowed(repository) {
            return Ok(());
        }
        Err(Problem::Unavailable(format!("its chart needs --allow-source {}", public(repository))))
    }

    /// Checks the remote bases and the dependencies that a renderer would download.
    pub fn check_downloads(&self, reach: &Reach) -> Result<(), Problem> {
        if let Some(file) = &reach.unreadable {
            let bytes = std::fs::read(self.full(file)).unwrap_or_default();
            clustersim_manifest::parse_manifests(&self.shown(file), &bytes)?;
            return Err(super::wrong(&self.shown(file), "is no YAML").into());
        } else if reach.leaves {
            return Err(Problem::Unavailable("it reads a path outside the repository".to_owned()));
        }
        for address in &reach.addresses {
            let earlier = self.addresses.downloaded.get_or_init(|| self.earlier_downloads());
            if !earlier.iter().any(|project| is_below(address, project)) && !self.is_allowed(address) {
                return Err(Problem::Unavailable(format!(
                    "a new address needs --allow-source {}",
                    public(&project(address))
                )));
            }
        }
        Ok(())
    }

    fn earlier_downloads(&self) -> SortedSet<String> {
        let old = self.checkout.files.of(Side::Old);
        let mut reach = Reach::default();
        for file in old.below(Path::new("")) {
            let folder = file.parent().unwrap_or(file);
            if file.ends_with(CHART) {
                reach.add_chart(old, folder);
            } else if KUSTOMIZATIONS.iter().any(|name| file.ends_with(name)) {
                reach.add_resource(old, folder);
            }
        }
        reach.addresses.iter().map(|address| project(address)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_at_a_part_of_the_path() {
        for (rest, expected) in [
            ("", true),
            ("/a", true),
            (".evil.example", false),
            ("@evil.example", false),
            (":81", false),
            ("/%2E./b", false),
        ] {
            assert_eq!(
                is_below(&format!("https://charts.example{rest}"), "https://charts.example/"),
                expected,
                "{rest}"
            );
        }
    }

    #[test]
    fn all_spellings_of_a_remote_base_are_addresses() {
        for text in ["HTTP://a.example/b", "git@a.example:b/c", "github.com/a/b", "git::https://a.example"] {
            assert!(is_remote(text), "{text}");
        }
        for text in ["../base", "a.example/b", "logo@2x.png", "kind: A\nurl: https://a.example"] {
            assert!(!is_remote(text), "{text}");
        }
    }

    #[test]
    fn only_a_registry_on_loopback_is_local() {
        assert!(is_local_registry("oci://127.0.0.1:5000/charts") && is_local_registry("oci://[::1]"));
        assert!(!is_local_registry("oci://localhost.example/a") && !is_local_registry("oci://localhost:1@a.example"));
    }

    #[test]
    fn messages_have_no_password() {
        assert_eq!(public("https://me:secret@a.example/b?token=c"), "https://a.example/b");
    }
}
