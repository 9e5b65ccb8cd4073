//! The NodePool of Karpenter 1.14: the schema and the CEL rules of its CustomResourceDefinition.
//! The constraints and the messages are upstream's.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::intake::{Check, Strategy};
use crate::print::look::Look;
use crate::validation::{Flaw, Violation, Violations, label_value};

pub(super) const NODE_POOLS: Strategy = Strategy { essentials: check, versions, ..Strategy::CUSTOM };

pub const VERSION: &str = "karpenter.sh/v1";
pub const OLD_VERSION: &str = "karpenter.sh/v1beta1";

const LABEL_KEY: &str =
    r"^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*(\/))?([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]$";
const LABEL_VALUE: &str = "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$";
const QUANTITY: &str = concat!(
    r"^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))",
    r"(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$"
);
const SPAN_OR_NEVER: &str = "^(([0-9]+(s|m|h))+|Never)$";
const SCHEDULE: &str = r"^(@(annually|yearly|monthly|weekly|daily|midnight|hourly))|((.+)\s(.+)\s(.+)\s(.+)\s(.+))$";

/// The restricted domains of labels, each with the names that it allows.
const DOMAINS: [(&str, &str); 2] = [
    ("karpenter.sh", "capacity-type"),
    (
        "karpenter.k8s.aws",
        "capacity-reservation-id capacity-reservation-interruptible capacity-reservation-type ec2nodeclass \
         instance-accelerator-count instance-accelerator-manufacturer instance-accelerator-name \
         instance-capability-flex instance-category instance-cpu instance-cpu-manufacturer \
         instance-cpu-sustained-clock-speed-mhz instance-ebs-bandwidth instance-encryption-in-transit-supported \
         instance-family instance-generation instance-gpu-count instance-gpu-manufacturer instance-gpu-memory \
         instance-gpu-name instance-hypervisor instance-local-nvme instance-memory instance-network-bandwidth \
         instance-size instance-tenancy placement-group-id placement-group-partition",
    ),
];

/// The schema of a whole manifest. `is_old`: that of v1beta1.
fn schema(is_old: bool) -> Value {
    let object =
        |required: &[&str], fields: Value| json!({"type": "object", "required": required, "properties": fields});
    let list = |most: Option<u32>, items: Value| json!({"type": "array", "maxItems": most, "items": items});
    let map = |values: Value| json!({"type": "object", "additionalProperties": values});
    let like = |pattern: &str| json!({"type": "string", "pattern": pattern});
    let one_of = |words: &str| json!({"type": "string", "enum": words.split(' ').collect::<Vec<_>>()});
    let up_to = |most: u32| json!({"type": "integer", "minimum": 1, "maximum": most});
    let (text, any) = (json!({"type": "string"}), json!({"x-kubernetes-preserve-unknown-fields": true}));
    let effect = one_of("NoSchedule PreferNoSchedule NoExecute");
    let taint = json!({"key": like(LABEL_KEY), "value": like(LABEL_VALUE), "effect": effect, "timeAdded": text});
    let taints = list(None, object(&["effect", "key"], taint));
    let requirement = json!({
        "key": {"type": "string", "maxLength": 316, "pattern": LABEL_KEY},
        "operator": one_of("In NotIn Exists DoesNotExist Gt Lt Gte Lte"),
        "values": list(None, text.clone()),
        "minValues": up_to(50),
    });
    let mut node = json!({
        "requirements": list(Some(100), object(&["key", "operator"], requirement)),
        "nodeClassRef": object(&["group", "kind", "name"], json!({"group": like("^[^/]*$"), "kind": text,
            "name": text})),
        "taints": taints,
        "startupTaints": taints,
        "expireAfter": like(SPAN_OR_NEVER),
        "terminationGracePeriod": like("^([0-9]+(s|m|h))+$"),
    });
    let mut budget = json!({
        "nodes": like("^((100|[0-9]{1,2})%|[0-9]+)$"),
        "reasons": list(Some(50), one_of("Underutilized Empty Drifted")),
        "schedule": like(SCHEDULE),
        "duration": like("^((([0-9]+(h|m))|([0-9]+h[0-9]+m))(0s)?)$"),
    });
    budget["reasons"]["x-kubernetes-list-type"] = "set".into();
    let mut disruption = json!({
        "consolidationPolicy": one_of("WhenEmpty WhenEmptyOrUnderutilized Balanced"),
        "consolidateAfter": like(SPAN_OR_NEVER),
        "budgets": list(Some(50), object(&[], budget)),
    });
    if is_old {
        node["nodeClassRef"] = object(&["name"], json!({"apiVersion": text, "kind": text, "name": text}));
        (node["kubelet"], node["resources"]) = (any.clone(), any.clone());
        disruption["consolidationPolicy"] = one_of("WhenEmpty WhenUnderutilized");
        disruption["expireAfter"] = like(SPAN_OR_NEVER);
    }
    let mut labels = map(json!({"type": "string", "maxLength": 63, "pattern": LABEL_VALUE}));
    labels["maxProperties"] = 100.into();
    let template = json!({
        "metadata": object(&[], json!({"labels": labels, "annotations": map(text)})),
        "spec": object(&["nodeClassRef", "requirements"], node),
    });
    let spec = json!({
        "template": object(&["spec"], template),
        "disruption": object(if is_old { &[] } else { &["consolidateAfter"] }, disruption),
        "limits": map(json!({"x-kubernetes-int-or-string": true, "pattern": QUANTITY})),
        "weight": up_to(100),
        "replicas": {"type": "integer", "minimum": 0},
    });
    object(&["spec"], json!({"spec": object(&["template"], spec), "status": any}))
}

fn versions() -> &'static [Value] {
    static VERSIONS: LazyLock<[Value; 2]> = LazyLock::new(|| {
        ["v1", "v1beta1"].map(|name| json!({"name": name, "served": true, "schema": {"openAPIV3Schema": schema(name != "v1")}, "subresources": {"status": {}}}))
    });
    &*VERSIONS
}

fn refuse(check: &mut Check, is_broken: bool, field: &str, rule: &str) {
    if is_broken {
        check.found.add(Flaw::Invalid, check.path_of(field), rule);
    }
}

/// The CEL rules. Upstream reports a whole list where this names the entry.
fn check(pool: &mut Check) {
    pool.format("metadata.name", |name| label_value(name).map(|why| format!("nodes have the name as a label: {why}")));
    pool.each("spec.template.spec.requirements[]", check_requirement);
    for (key, _) in pool.value.pairs("spec.template.metadata.labels") {
        check_label(pool, &format!("spec.template.metadata.labels[{key}]"), key);
    }
    pool.each("spec.disruption.budgets[]", |budget| {
        refuse(budget, budget.has("schedule") != budget.has("duration"), "", "'schedule' must be set with 'duration'");
    });
    let (new, is_static) = (pool.value, pool.has("spec.replicas"));
    let has_limits = new.pairs("spec.limits").iter().any(|(name, _)| *name != "nodes");
    refuse(pool, is_static && has_limits, "spec.limits", "only 'limits.nodes' is supported on static NodePools");
    refuse(pool, is_static && new.has("spec.weight"), "spec.weight", "'weight' is not supported on static NodePools");
    let old = pool.old.filter(|old| old["apiVersion"] == VERSION);
    for field in ["group", "kind", "name"] {
        let path = format!("spec.template.spec.nodeClassRef.{field}");
        refuse(pool, new.at(&path) == "", &path, &format!("{field} may not be empty"));
        let is_changed = new.has(&path) && old.is_some_and(|old| old.has(&path)) && pool.is_changed(&path);
        refuse(pool, field != "name" && is_changed, &path, &format!("nodeClassRef.{field} is immutable"));
    }
    let rule =
        "Cannot transition NodePool between static (replicas set) and dynamic (replicas unset) provisioning modes";
    refuse(pool, old.is_some_and(|old| old.has("spec.replicas") != is_static), "spec.replicas", rule);
}

fn check_requirement(check: &mut Check) {
    let (requirement, operator, values) = (check.value, check.value.text("operator"), check.value.list("values"));
    check_label(check, "key", requirement.text("key"));
    refuse(
        check,
        operator == "In" && values.is_empty(),
        "",
        "requirements with operator 'In' must have a value defined",
    );
    let is_number =
        matches!(values, [only] if only.as_str().is_none_or(|it| it.parse::<i64>().is_ok_and(|it| it >= 0)));
    let rule = "requirements operator 'Gt', 'Lt', 'Gte', or 'Lte' must have a single positive integer value";
    refuse(check, matches!(operator, "Gt" | "Lt" | "Gte" | "Lte") && !is_number, "", rule);
    let rule = "requirements with 'minValues' must have at least that many values specified in the 'values' field";
    refuse(check, operator == "In" && requirement.int("minValues") > values.len() as i64, "", rule);
}

fn check_label(check: &mut Check, field: &str, key: &str) {
    if ["karpenter.sh/nodepool", "kubernetes.io/hostname"].contains(&key) {
        return refuse(check, true, field, &format!("label \"{key}\" is restricted"));
    }
    for (domain, names) in DOMAINS.iter().filter(|it| key.split('/').next().is_some_and(|own| own.ends_with(it.0))) {
        let allowed: Vec<String> = names.split(' ').map(|name| format!("{domain}/{name}")).collect();
        if !allowed.iter().any(|it| it == key) {
            let rule = format!("label domain \"{domain}\" is restricted");
            check.found.push(Violation { allowed, ..Violation::new(Flaw::Invalid, check.path_of(field), rule) });
        }
    }
}
