//! The list of the differences between releases of Kubernetes.

use std::path::Path;

use clustersim_base::KubernetesVersion;
use clustersim_base::releases::{Part, Treatment};

const INTRODUCTION: &str = "# Releases of Kubernetes

`cluster.kubernetesVersion` selects the release that all components follow, with the default feature gates of its latest
patch. [Limits](limits.md#kubernetes-versions) says how a run gets its release, and
[`sim whatif --upgrade`](whatif.md#rehearse-an-upgrade) finds the rules that concern your cluster.

This page lists the rules that each release has changed. The last column says what `sim` does about a rule:

- **followed:** `sim` has the rule from its release on.
- **named:** the rule is not simulated. A run that it could change names it among its assumptions.
- **always:** `sim` has the later behaviour in every release.
";

fn source(text: &str) -> String {
    let link = |part: &str| match (part.strip_prefix('#'), part.strip_prefix("KEP-")) {
        (Some(number), _) => format!("[{part}](https://github.com/kubernetes/kubernetes/pull/{number})"),
        (_, Some(number)) => format!("[{part}](https://github.com/kubernetes/enhancements/issues/{number})"),
        (None, None) => format!("`{part}`"),
    };
    Vec::from_iter(text.split(", ").map(link)).join(", ")
}

#[test]
fn the_page_of_releases_has_every_rule() {
    let mut page = INTRODUCTION.to_owned();
    for (name, release) in &KubernetesVersion::ALL[1..] {
        page += &format!("\n## {name}\n\n");
        if !release.is_known() {
            page += "These rules are from the release notes. No real program of this release has judged `sim`.\n\n";
        }
        page += "| program | rule | source | `sim` |\n| --- | --- | --- | --- |\n";
        for (part, program) in [
            (Part::ApiServer, "API server"),
            (Part::Scheduler, "scheduler"),
            (Part::Controllers, "controllers"),
            (Part::Kubelet, "kubelet"),
        ] {
            for rule in release.new_rules().filter(|rule| rule.part() == part) {
                let treatment = match rule.treatment() {
                    Treatment::Followed => "followed",
                    Treatment::Named => "named",
                    Treatment::Always => "always",
                };
                page += &format!("| {program} | {} | {} | {treatment} |\n", rule.text(), source(rule.source()));
            }
        }
    }
    super::require_page(Path::new("docs/reference/releases.md"), &page);
}
