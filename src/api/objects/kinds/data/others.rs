//! The defaults and rules of the kinds that have only a few.

use serde_json::Value;

use crate::Edition;
use crate::intake::paths::{each_mut, fill, part, put};
use crate::intake::{Check, Strategy};
use crate::print::look::Look;
use crate::validation::{dns_label, path_segment};

/// For kinds whose names need not be domains, such as the IPv6 address of an IPAddress.
pub const FREELY_NAMED: Strategy = Strategy { name_rule: path_segment, ..Strategy::PLAIN };

pub const API_SERVICES: Strategy = Strategy {
    defaults: &[("spec.service.port", "443")],
    check: |service| {
        let name = format!("{}.{}", service.text("spec.version"), service.text("spec.group"));
        let why = format!("must be `spec.version+\".\"+spec.group`: \"{name}\"");
        service.refuse_if(service.text("metadata.name") != name, "metadata.name", &why);
        if service.write.edition >= Edition::Fourth {
            service.each("spec", check_api_service);
        }
    },
    ..FREELY_NAMED
};

fn check_api_service(spec: &mut Check) {
    spec.range("groupPriorityMinimum", 1..=20_000, "must be positive and less than 20000");
    spec.range("versionPriority", 1..=1000, "must be positive and less than 1000");
    spec.require("service.namespace|name");
    let is_insecure = spec.flag("insecureSkipTLSVerify");
    spec.refuse_if(is_insecure && spec.has("caBundle"), "insecureSkipTLSVerify", "may not be true with a caBundle");
    for field in ["caBundle", "insecureSkipTLSVerify"] {
        spec.forbid_if(spec.has(field) && !spec.has("service"), field, "local APIs may not have it");
    }
}

pub const FLOW_SCHEMAS: Strategy = Strategy {
    complete: |schema| {
        if schema["spec"]["matchingPrecedence"] == 0 {
            put(part(schema, "spec"), "matchingPrecedence", 1000.into());
        }
    },
    check: |schema| schema.require("spec.priorityLevelConfiguration.name"),
    strict: |schema| {
        schema.require("spec.distinguisherMethod.type");
        schema.each("spec.rules[]", check_flow_rule);
    },
    ..Strategy::PLAIN
};

fn check_flow_rule(rule: &mut Check) {
    rule.require("subjects");
    let why = "at least one of resourceRules and nonResourceRules has to be non-empty";
    rule.require_if(rule.count(&["resourceRules", "nonResourceRules"]) == 0, "", why);
    rule.each("subjects[]", |subject| {
        subject.one_of("kind", &["Group", "ServiceAccount", "User"]);
        for (kind, field) in [("Group", "group"), ("ServiceAccount", "serviceAccount"), ("User", "user")] {
            subject.require_if(subject["kind"] == kind && !subject.has(field), field, "");
        }
        subject.require("group|serviceAccount|user.name");
        subject.require("serviceAccount.namespace");
    });
    rule.require("nonResourceRules[].verbs|nonResourceURLs");
    rule.each("resourceRules[]", |resources| {
        resources.require("verbs|apiGroups|resources");
        resources.require_if(!resources.flag("clusterScope") && !resources.has("namespaces"), "namespaces", "");
    });
}

pub const SERVICE_CIDRS: Strategy = Strategy { strict: |range| range.require("spec.cidrs"), ..Strategy::PLAIN };

pub const PRIORITY_LEVELS: Strategy = Strategy {
    defaults: &[
        ("spec.limited.nominalConcurrencyShares", "30"),
        ("spec.limited.lendablePercent", "0"),
        ("spec.limited.limitResponse.queuing.queues", "64"),
        ("spec.limited.limitResponse.queuing.handSize", "8"),
        ("spec.limited.limitResponse.queuing.queueLengthLimit", "50"),
    ],
    ..Strategy::PLAIN
};

pub const RUNTIME_CLASSES: Strategy = Strategy {
    check: |class| {
        class.format("handler", dns_label);
        class.fixed("handler");
    },
    ..Strategy::PLAIN
};

pub const ATTRIBUTES_CLASSES: Strategy =
    Strategy { check: |class| class.require("driverName|parameters"), ..Strategy::PLAIN };
pub const RESOURCE_CLAIMS: Strategy = Strategy { complete: complete_claim, ..Strategy::PLAIN };
pub const RESOURCE_CLAIM_TEMPLATES: Strategy =
    Strategy { complete: |template| each_mut(template, "spec", &mut complete_claim), ..Strategy::PLAIN };

fn complete_claim(claim: &mut Value) {
    each_mut(claim, "spec.devices.requests[].exactly|firstAvailable[]", &mut |request| {
        fill(request, "allocationMode", "ExactCount".into());
        if request["allocationMode"] == "ExactCount" {
            fill(request, "count", 1.into());
        }
    });
}
