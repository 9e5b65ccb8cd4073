//! The defaults and rules of webhook configurations and admission policies (k/k
//! `pkg/apis/admissionregistration`).

use serde::Deserialize;

use crate::LabelSelector;
use crate::intake::paths::set_defaults;
use crate::intake::{Check, Strategy};
use crate::print::look::Look;
use crate::validation::dns_subdomain;

pub const WEBHOOKS: Strategy = Strategy {
    defaults: &[
        ("webhooks[].failurePolicy", r#""Fail""#),
        ("webhooks[].matchPolicy", r#""Equivalent""#),
        ("webhooks[].namespaceSelector|objectSelector", "{}"),
        ("webhooks[].timeoutSeconds", "10"),
        ("webhooks[].rules[].scope", r#""*""#),
        ("webhooks[].clientConfig.service.port", "443"),
    ],
    essentials: |configuration| configuration.each("webhooks[]", check_calls),
    check: |configuration| {
        configuration.each("webhooks[]", check_webhook);
        configuration.unique("webhooks", &["name"]);
    },
    ..Strategy::PLAIN
};

pub const MUTATING_WEBHOOKS: Strategy =
    Strategy { complete: |it| set_defaults(it, &[("webhooks[].reinvocationPolicy", r#""Never""#)]), ..WEBHOOKS };

pub const POLICY_BINDINGS: Strategy = Strategy {
    defaults: &[
        ("spec.matchConstraints|matchResources.matchPolicy", r#""Equivalent""#),
        ("spec.matchConstraints|matchResources.namespaceSelector|objectSelector", "{}"),
        ("spec.matchConstraints|matchResources.resourceRules[]|excludeResourceRules[].scope", r#""*""#),
    ],
    check: |binding| binding.require("spec.policyName"),
    strict: |object| {
        object.label_selector("spec.matchConstraints|matchResources.namespaceSelector|objectSelector");
        object.require("spec.auditAnnotations[].key");
    },
    ..Strategy::PLAIN
};

pub const POLICIES: Strategy = Strategy {
    complete: |policy| set_defaults(policy, &[("spec.failurePolicy", r#""Fail""#)]),
    check: |policy| policy.require("spec.matchConstraints"),
    ..POLICY_BINDINGS
};

pub const MUTATING_POLICIES: Strategy = Strategy {
    check: |policy| {
        policy.require("spec.matchConstraints|mutations|reinvocationPolicy");
        let operations = "spec.matchConstraints.resourceRules[].operations[]";
        policy.one_of(operations, &["*", "CONNECT", "CREATE", "UPDATE"]);
        policy.each("spec.mutations[]", check_mutation);
    },
    ..POLICIES
};

fn check_mutation(mutation: &mut Check) {
    for (kind, field) in [("ApplyConfiguration", "applyConfiguration"), ("JSONPatch", "jsonPatch")] {
        let is_meant = mutation["patchType"] == kind;
        let why = format!("must be specified when patchType is {kind}");
        mutation.require_if(is_meant && !mutation.has(field), field, &why);
        mutation.forbid_if(!is_meant && mutation.has(field), field, &format!("needs the patchType {kind}"));
    }
}

/// The fields that decide when and where the simulated API server calls a webhook.
fn check_calls(webhook: &mut Check) {
    webhook.require("name");
    webhook.one_of("failurePolicy", &["Fail", "Ignore"]);
    let is_timely = (1..=30).contains(&webhook.int("timeoutSeconds"));
    webhook.refuse_if(!is_timely, "timeoutSeconds", "the timeout value must be between 1 and 30 seconds");
    let targets = webhook.count(&["clientConfig.url", "clientConfig.service"]);
    webhook.require_if(targets != 1, "clientConfig", "exactly one of url or service is required");
    webhook.require("clientConfig.service.name|namespace");
    webhook.each("namespaceSelector|objectSelector", |selector| {
        selector.refuse_if(LabelSelector::deserialize(selector.value).is_err(), "", "must be a label selector");
    });
    webhook.require("rules[].operations|apiGroups|apiVersions|resources");
    webhook.one_of("rules[].operations[]", &["*", "CONNECT", "CREATE", "DELETE", "UPDATE"]);
}

fn check_webhook(webhook: &mut Check) {
    webhook.format("name", |name| {
        let why = "should be a domain with at least three segments separated by dots";
        dns_subdomain(name)
            .or_else(|| (name.matches('.').count() < 2).then(|| why.to_owned()))
            .filter(|_| !name.is_empty())
    });
    webhook.require("sideEffects|admissionReviewVersions");
    webhook.one_of("sideEffects", &["None", "NoneOnDryRun"]);
    webhook.each("admissionReviewVersions", |versions| {
        let is_known = versions.list("").iter().any(|version| version == "v1" || version == "v1beta1");
        versions.refuse_if(!is_known, "", "must include at least one of v1, v1beta1");
    });
    // The message leaves the URL out, because it may contain a token.
    let is_plain = webhook.has("clientConfig.url") && !webhook.text("clientConfig.url").starts_with("https://");
    webhook.forbid_if(is_plain, "clientConfig.url", "'https' is the only allowed URL scheme");
    webhook.label_selector("namespaceSelector|objectSelector");
}
