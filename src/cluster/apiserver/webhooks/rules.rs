//! Whether a webhook or an admission policy is asked about a request (k8s.io/apiserver
//! `pkg/admission/plugin/webhook/predicates`). `policies` has the match conditions.
//!
//! The resource `*` does not include subresources. An eviction, a binding and a scale have no
//! labels that an `objectSelector` could match.

use clustersim_base::Name;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, LabelSelector, Labels};
use serde_json::Value;

use super::{ADMISSION_GROUP, Webhook};

/// The label that the API server gives each Namespace.
const NAME_LABEL: &str = "kubernetes.io/metadata.name";

/// What a write does. Patches are updates; bindings and evictions are creations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    Create,
    Update,
    Delete,
}

/// The part of an object that a write addresses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subresource {
    /// The object itself.
    None,
    Status,
    Scale,
    Finalize,
    Binding,
    Eviction,
    Resize,
    EphemeralContainers,
    Approval,
}

impl Subresource {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Subresource::None => "",
            Subresource::Status => "status",
            Subresource::Scale => "scale",
            Subresource::Finalize => "finalize",
            Subresource::Binding => "binding",
            Subresource::Eviction => "eviction",
            Subresource::Resize => "resize",
            Subresource::EphemeralContainers => "ephemeralcontainers",
            Subresource::Approval => "approval",
        }
    }
}

/// What rules know about a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Access {
    pub operation: Operation,
    pub kind: Kind,
    pub subresource: Subresource,
}

impl Access {
    pub const NEW_POD: Access = Access::of_pod(Operation::Create, Subresource::None);
    pub const BINDING: Access = Access::of_pod(Operation::Create, Subresource::Binding);
    pub const EVICTION: Access = Access::of_pod(Operation::Create, Subresource::Eviction);
    pub const POD_DELETION: Access = Access::of_pod(Operation::Delete, Subresource::None);

    /// Whether the write has a new version of the object.
    pub fn has_new_version(self) -> bool {
        self.operation != Operation::Delete && self.subresource != Subresource::Eviction
    }

    const fn of_pod(operation: Operation, subresource: Subresource) -> Access {
        Access { operation, kind: Kind::Pod, subresource }
    }
}

/// A write, as selectors see it.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    pub access: Access,
    /// Empty for an object without a namespace.
    pub namespace: &'a str,
    pub name: &'a str,
    /// The labels of the new and the old version, or twice those of the only one.
    pub labels: [&'a Labels; 2],
    /// The labels of the namespace. `None` if they are not known.
    pub namespace_labels: Option<&'a Labels>,
}

/// Whether rules and selectors match a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Match {
    No,
    /// It depends on labels of the namespace that are not known.
    Maybe,
    Yes,
}

/// The rules and selectors of a webhook, a policy or a policy's binding.
#[derive(Clone, PartialEq, Debug)]
pub struct Matcher {
    rules: Vec<Rule>,
    excluded: Vec<Rule>,
    /// Whether a rule must name the version of the request, and not just another one of its kind.
    is_exact: bool,
    is_of_policy: bool,
    namespaces: LabelSelector,
    objects: LabelSelector,
}

#[derive(Clone, PartialEq, Debug)]
struct Rule {
    operations: Vec<Name>,
    groups: Vec<Name>,
    versions: Vec<Name>,
    /// Each with its subresource, which may be empty.
    resources: Vec<(Name, Name)>,
    scope: Name,
    /// Empty: all names. Only policies have this field.
    names: Vec<Name>,
}

impl Matcher {
    /// Reads an element of `webhooks`.
    pub fn of_webhook(webhook: &Value) -> Matcher {
        Matcher::read(webhook, "rules")
    }

    /// Reads the `matchConstraints` of a policy.
    pub fn of_policy(constraints: &Value) -> Matcher {
        Matcher::read(constraints, "resourceRules")
    }

    /// Reads the `matchResources` of a binding. Without rules, it matches all that its policy does.
    pub fn of_binding(resources: &Value) -> Matcher {
        let mut matcher = Matcher::of_policy(resources);
        if matcher.rules.is_empty() {
            let all = ["*"];
            let rule =
                serde_json::json!({"operations": all, "apiGroups": all, "apiVersions": all, "resources": ["*/*"]});
            matcher.rules.push(Rule::read(&rule));
        }
        matcher
    }

    fn read(value: &Value, rules: &str) -> Matcher {
        // An absent selector selects everything.
        let selector = |field: &str| serde_json::from_value(value[field].clone()).unwrap_or_default();
        Matcher {
            rules: value.list(rules).iter().map(Rule::read).collect(),
            excluded: value.list("excludeResourceRules").iter().map(Rule::read).collect(),
            is_exact: value["matchPolicy"] == "Exact",
            is_of_policy: rules == "resourceRules",
            namespaces: selector("namespaceSelector"),
            objects: selector("objectSelector"),
        }
    }

    /// Whether a rule matches, whatever the selectors say. The configurations of admission are
    /// exempt, so that a broken one can always be removed. Only policies see those of webhooks.
    pub fn covers(&self, access: Access) -> bool {
        let is_seen =
            access.kind.group() != ADMISSION_GROUP || self.is_of_policy && Webhook::is_configured_by(access.kind);
        is_seen && self.rules.iter().any(|rule| rule.covers(access, self.is_exact))
    }

    /// Whether the rules name only creations and updates of pods, workloads and Services.
    pub fn sees_only_versions_of_workloads(&self) -> bool {
        let is_plain = |(resource, part): &(Name, Name)| {
            let kind = Kind::MODELLED.into_iter().find(|kind| *resource == *kind.resource());
            matches!(part.as_str(), "" | "ephemeralcontainers")
                && kind.is_some_and(|kind| kind.template_path().is_some() || [Kind::Pod, Kind::Service].contains(&kind))
        };
        let writes_version = |operation: &Name| matches!(operation.as_str(), "CREATE" | "UPDATE");
        self.rules.iter().all(|rule| rule.resources.iter().all(is_plain) && rule.operations.iter().all(writes_version))
    }

    /// Whether a rule that covers a write names this version of its kind.
    pub fn names_version(&self, access: Access, version: &str) -> bool {
        let mut versions = self.rules.iter().filter(|rule| rule.covers(access, false)).flat_map(|rule| &rule.versions);
        versions.any(|named| *named == "*" || *named == version)
    }

    /// Whether the rules were written for this subresource: one names it, and none is for all
    /// resources.
    pub fn singles_out(&self, subresource: Subresource) -> bool {
        let resources = || self.rules.iter().flat_map(|rule| &rule.resources);
        resources().any(|(_, part)| *part == *subresource.name())
            && !resources().any(|(resource, part)| *resource == *"*" && matches!(&**part, "" | "*"))
    }

    pub fn matches(&self, request: &Request) -> Match {
        let access = request.access;
        let applies = |rule: &Rule| {
            rule.covers(access, self.is_exact)
                && (rule.names.is_empty() || rule.names.iter().any(|name| *name == *request.name))
        };
        let is_selected = match access.subresource {
            // Such a request has an object of its own, without the labels of its target.
            Subresource::Scale | Subresource::Binding | Subresource::Eviction => self.objects.matches(&Labels::new()),
            Subresource::None
            | Subresource::Status
            | Subresource::Finalize
            | Subresource::Approval
            | Subresource::Resize
            | Subresource::EphemeralContainers => request.labels.iter().any(|labels| self.objects.matches(labels)),
        };
        if !(is_selected && self.covers(access) && self.rules.iter().any(applies)) || self.excluded.iter().any(applies)
        {
            Match::No
        } else if access.kind == Kind::Namespace {
            self.selects_namespace(request.name, Some(request.labels[0]))
        } else if access.kind.namespaced() {
            self.selects_namespace(request.namespace, request.namespace_labels)
        } else {
            Match::Yes
        }
    }

    fn selects_namespace(&self, name: &str, labels: Option<&Labels>) -> Match {
        if self.namespaces.is_empty() {
            return Match::Yes;
        }
        let mut known = labels.cloned().unwrap_or_default();
        known.insert(NAME_LABEL.into(), name.into());
        let mut decidable = self.namespaces.clone();
        if labels.is_none() {
            decidable.match_labels.retain(|key, _| *key == *NAME_LABEL);
            decidable.match_expressions.retain(|requirement| requirement.key == *NAME_LABEL);
        }
        match (decidable.matches(&known), decidable == self.namespaces) {
            (false, _) => Match::No,
            (true, false) => Match::Maybe,
            (true, true) => Match::Yes,
        }
    }
}

impl Rule {
    fn read(rule: &Value) -> Rule {
        let words = |field: &str| rule.list(field).iter().filter_map(Value::as_str).map(Name::new).collect::<Vec<_>>();
        let split = |pattern: &Name| {
            let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
            (Name::new(resource), Name::new(subresource))
        };
        Rule {
            operations: words("operations"),
            groups: words("apiGroups"),
            versions: words("apiVersions"),
            resources: words("resources").iter().map(split).collect(),
            scope: rule["scope"].as_str().unwrap_or("*").into(),
            names: words("resourceNames"),
        }
    }

    fn covers(&self, Access { operation, kind, subresource }: Access, is_exact: bool) -> bool {
        let fits = |pattern: &str, word: &str| pattern == "*" || pattern == word;
        let operation = match operation {
            Operation::Create => "CREATE",
            Operation::Update => "UPDATE",
            Operation::Delete => "DELETE",
        };
        let is_served = |version: &Name| {
            let named = format!("{}/{version}", kind.group());
            let named = named.trim_start_matches('/');
            // The versions of a custom kind are not known.
            kind.api_version() == named
                || !is_exact && kind.has_version(named)
                || !Kind::built_in().any(|built_in| built_in == kind)
        };
        self.resources.iter().any(|(resource, part)| fits(resource, kind.resource()) && fits(part, subresource.name()))
            && self.operations.iter().any(|pattern| fits(pattern, operation))
            && self.groups.iter().any(|pattern| fits(pattern, kind.group()))
            && fits(&self.scope, if kind.namespaced() { "Namespaced" } else { "Cluster" })
            && self.versions.iter().any(|version| *version == *"*" || is_served(version))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A matcher with one rule for everything but `more`, and these selectors.
    fn matcher(more: Value, mut selectors: Value) -> Matcher {
        let mut rule = json!({"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"]});
        more.pairs("").into_iter().for_each(|(field, value)| rule[field] = value.clone());
        selectors["rules"] = json!([rule]);
        Matcher::of_webhook(&selectors)
    }

    fn update(kind: Kind) -> Access {
        Access { operation: Operation::Update, kind, subresource: Subresource::None }
    }

    #[test]
    fn rules_match_operation_group_version_resource_and_scope() {
        let all =
            [Access::NEW_POD, Access::EVICTION, Access::POD_DELETION, update(Kind::Node), update(Kind::Deployment)];
        for (rule, expected) in [
            (json!({}), [true; 5]),
            (json!({"resources": ["*"]}), [true, false, true, true, true]),
            (json!({"resources": ["pods/*"]}), [true, true, true, false, false]),
            (json!({"resources": ["*/eviction"]}), [false, true, false, false, false]),
            (json!({"operations": ["DELETE", "CONNECT"]}), [false, false, true, false, false]),
            (json!({"apiGroups": ["apps"]}), [false, false, false, false, true]),
            (json!({"apiVersions": ["v1"]}), [true; 5]),
            (json!({"apiVersions": ["v7"]}), [false; 5]),
            (json!({"scope": "Cluster"}), [false, false, false, true, false]),
        ] {
            assert_eq!(all.map(|access| matcher(rule.clone(), json!({})).covers(access)), expected, "{rule}");
        }
        let configuration = Kind::from_name("ValidatingWebhookConfiguration").expect("a built-in kind");
        assert!(!matcher(json!({}), json!({})).covers(update(configuration)));
    }

    #[test]
    fn selectors_see_both_versions_and_only_the_labels_that_a_request_has() {
        let (none, team) = (Labels::new(), Labels::from([("team".into(), "a".into())]));
        let ask = |field: &str, selector: Value, access, labels, namespace_labels| {
            let request = Request { access, namespace: "shop", name: "web", labels, namespace_labels };
            matcher(json!({}), json!({ field: selector })).matches(&request)
        };
        let of_team = || json!({"matchLabels": {"team": "a"}});
        let objects = |access, labels| ask("objectSelector", of_team(), access, labels, None);
        assert_eq!(objects(update(Kind::Pod), [&none, &team]), Match::Yes);
        assert_eq!(objects(update(Kind::Pod), [&none, &none]), Match::No);
        assert_eq!(objects(Access::EVICTION, [&team, &team]), Match::No);
        let namespaces = |access, labels| ask("namespaceSelector", of_team(), access, [&none; 2], labels);
        assert_eq!(
            [Some(&team), Some(&none), None].map(|it| namespaces(Access::NEW_POD, it)),
            [Match::Yes, Match::No, Match::Maybe]
        );
        assert_eq!(namespaces(update(Kind::Node), None), Match::Yes);
        assert_eq!(namespaces(update(Kind::Namespace), Some(&team)), Match::No);
        let others = json!({"matchExpressions": [{"key": NAME_LABEL, "operator": "NotIn", "values": ["shop"]}]});
        assert_eq!(ask("namespaceSelector", others, Access::NEW_POD, [&none; 2], None), Match::No);
    }
}
