//! Roles and their bindings.

use clustersim_base::Order;
use serde_json::Value;

use crate::intake::paths::{each_mut, fill, part, put};
use crate::intake::{Check, Strategy};
use crate::print::look::{Look, plain};
use crate::print::page::{Page, go_list, line};
use crate::print::{Printer, World, age, name};
use crate::validation::{dns_subdomain, path_segment};

pub const ROLE: Printer = Printer { describe: describe_role, ..Printer::CREATED };
pub const BINDING: Printer = Printer {
    columns: &["Name", "Role", "Age", "+Users", "+Groups", "+ServiceAccounts"],
    cells: binding,
    describe: describe_binding,
};

fn binding(binding: &Value, world: &World) -> Vec<String> {
    let subjects = |kind: &str| {
        let of_kind = binding.list("subjects").iter().filter(|subject| subject.text("kind") == kind);
        let named = |subject: &Value| match subject.text("namespace") {
            namespace if kind == "ServiceAccount" && !namespace.is_empty() => {
                format!("{namespace}/{}", subject.text("name"))
            }
            _ => subject.plain("name"),
        };
        of_kind.map(named).collect::<Vec<_>>().join(", ")
    };
    let role = binding.at("roleRef");
    vec![
        name(binding),
        format!("{}/{}", role.text("kind"), role.text("name")),
        age(binding, world),
        subjects("User"),
        subjects("Group"),
        subjects("ServiceAccount"),
    ]
}

/// Splits the rules so that each line has a single resource. The lines are sorted by verbs, group
/// and resource.
fn describe_role(role: &Value, _: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", role.text("metadata.name"));
    page.labels_and_annotations(role);
    page.line(0, "PolicyRule:");
    page.line(1, "Resources\tNon-Resource URLs\tResource Names\tVerbs");
    page.line(1, "---------\t-----------------\t--------------\t-----");
    let mut rows: Vec<(String, String)> = Vec::new();
    for rule in role.list("rules") {
        let verbs = go_list(rule.list("verbs"));
        for url in rule.list("nonResourceURLs") {
            rows.push((format!("{verbs},[],[],[],[{}]", plain(url)), format!("\t[{}]\t[]\t{verbs}", plain(url))));
        }
        for group in rule.list("apiGroups") {
            let group = plain(group);
            let of_group = if group.is_empty() { String::new() } else { format!(".{group}") };
            for resource in rule.list("resources").iter().map(plain) {
                let mut names: Vec<String> =
                    rule.list("resourceNames").iter().map(|name| format!("[{}]", plain(name))).collect();
                if names.is_empty() {
                    names.push("[]".to_owned());
                }
                for name in names {
                    let order = format!("{verbs},[{group}],[{resource}],{name}");
                    rows.push((order, format!("{resource}{of_group}\t[]\t{name}\t{verbs}")));
                }
            }
        }
    }
    rows.order();
    rows.iter().for_each(|(_, row)| page.line(1, row));
}

fn describe_binding(binding: &Value, _: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", binding.text("metadata.name"));
    page.labels_and_annotations(binding);
    page.line(0, "Role:");
    line!(page, 1, "Kind:\t{}", binding.text("roleRef.kind"));
    line!(page, 1, "Name:\t{}", binding.text("roleRef.name"));
    page.line(0, "Subjects:");
    page.line(1, "Kind\tName\tNamespace");
    page.line(1, "----\t----\t---------");
    for subject in binding.list("subjects") {
        line!(page, 1, "{}\t{}\t{}", subject.text("kind"), subject.text("name"), subject.text("namespace"));
    }
}

// Names may have colons, as in `system:node` (k/k `pkg/apis/rbac/validation`).
pub const ROLES: Strategy = Strategy { name_rule: path_segment, check: check_role, ..Strategy::PLAIN };
pub const BINDINGS: Strategy = Strategy {
    complete: complete_binding,
    check: check_binding,
    strict: |binding| binding.format("roleRef.name", path_segment),
    ..ROLES
};

const GROUP: &str = "rbac.authorization.k8s.io";

fn check_role(role: &mut Check) {
    role.each("rules[]", |rule| {
        rule.require_if(!rule.has("verbs"), "verbs", "verbs must contain at least one value");
        let (urls, has_urls) = ("nonResourceURLs", rule.has("nonResourceURLs"));
        rule.refuse_if(
            has_urls && rule.write.kind.namespaced(),
            urls,
            "namespaced rules cannot apply to non-resource URLs",
        );
        let is_mixed = has_urls && rule.count(&["apiGroups", "resources", "resourceNames"]) > 0;
        rule.refuse_if(is_mixed, urls, "rules cannot apply to both regular resources and non-resource URLs");
        for (field, name) in [("apiGroups", "api group"), ("resources", "resource")] {
            let why = format!("resource rules must supply at least one {name}");
            rule.require_if(!has_urls && !rule.has(field), field, &why);
        }
    });
    role.require("aggregationRule.clusterRoleSelectors");
    role.label_selector("aggregationRule.clusterRoleSelectors[]");
}

fn complete_binding(binding: &mut Value) {
    if binding.text("roleRef.apiGroup").is_empty() {
        put(part(binding, "roleRef"), "apiGroup", GROUP.into());
    }
    each_mut(binding, "subjects[]", &mut |subject| {
        if matches!(subject.text("kind"), "User" | "Group") {
            fill(subject, "apiGroup", GROUP.into());
        }
    });
}

fn check_binding(binding: &mut Check) {
    binding.one_of("roleRef.apiGroup", &[GROUP]);
    binding.one_of("roleRef.kind", &["Role", "ClusterRole"][usize::from(!binding.write.kind.namespaced())..]);
    binding.require("roleRef|subjects[].name");
    binding.each("subjects[]", |subject| {
        subject.one_of("kind", &["ServiceAccount", "User", "Group"]);
        let is_account = subject["kind"] == "ServiceAccount";
        subject.one_of("apiGroup", &[if is_account { "" } else { GROUP }]);
        if is_account {
            subject.format("name", |name| dns_subdomain(name).filter(|_| !name.is_empty()));
            subject.require_if(!subject.write.kind.namespaced() && !subject.has("namespace"), "namespace", "");
        }
    });
    binding.refuse_if(binding.is_changed("roleRef"), "roleRef", "cannot change roleRef");
}
