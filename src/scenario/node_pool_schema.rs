//! Checks a NodePool as an API server with the CustomResourceDefinition of Karpenter 1.14 does. The
//! constraints and the messages of the CEL rules are upstream's.

use clustersim_fields::custom;
use clustersim_manifest::{Entry, InputError, Node, Path, Value as Tree, short};
use serde_json::{Value, json};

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

/// The errors of a manifest, with paths from its root. `old` is the stored version, if any.
pub fn errors(file: &str, manifest: &Node, old: Option<&Value>) -> Vec<InputError> {
    let (mut check, mut json) = (Check { file, manifest, found: Vec::new() }, manifest.to_json());
    let version = json["apiVersion"].as_str().unwrap_or_default();
    if ![VERSION, OLD_VERSION].contains(&version) {
        let message = format!("NodePool does not have the API version \"{}\"", short(version));
        return vec![check.error("apiVersion", message).expecting(format!("\"{VERSION}\""))];
    }
    let schema = schema(version == OLD_VERSION);
    for path in custom::prune(&schema, &mut json) {
        let Some((Entry { key, key_place, .. }, around)) = locate(manifest, &schema, &path) else { continue };
        let known: Vec<&str> = around["properties"].as_object().into_iter().flatten().map(|it| &**it.0).collect();
        let error = InputError::new(file, *key_place, &path, format!("unknown field \"{}\"", short(key)));
        check.found.push(error.expecting(format!("one of {}", known.join(", "))).suggesting(key, known));
    }
    for problem in custom::validate(&schema, "", &json, old) {
        let mut error = check.error(&problem.field, problem.message);
        if let Some((entry, around)) = locate(manifest, &schema, &problem.field) {
            let words = elements(&around["properties"][&entry.key]["enum"]).filter_map(|(_, word)| word.as_str());
            error =
                InputError { place: entry.node.place, ..error }.suggesting(entry.node.as_str().unwrap_or(""), words);
        }
        check.found.push(error);
    }
    check.rules(&json["spec"]);
    old.filter(|old| old["apiVersion"] == VERSION)
        .into_iter()
        .for_each(|old| check.changes(&json["spec"], &old["spec"]));
    check.found
}

/// The field at a path of the API server, in which keys may have dots, and the schema of the object
/// around it.
fn locate<'a>(node: &'a Node, schema: &'a Value, path: &str) -> Option<(&'a Entry, &'a Value)> {
    if let Tree::List(items) = &node.value {
        let (index, rest) = path.strip_prefix('[')?.split_once("].")?;
        return locate(items.get(index.parse::<usize>().ok()?)?, &schema["items"], rest);
    }
    let Tree::Map(entries) = &node.value else { return None };
    entries.iter().find_map(|entry| match path.strip_prefix(&entry.key)? {
        "" => Some((entry, schema)),
        rest => locate(&entry.node, custom::of_key(schema, &entry.key)?, rest.trim_start_matches('.')),
    })
}

fn elements(list: &Value) -> impl Iterator<Item = (usize, &Value)> {
    list.as_array().into_iter().flatten().enumerate()
}

struct Check<'a> {
    file: &'a str,
    manifest: &'a Node,
    found: Vec<InputError>,
}

impl Check<'_> {
    fn error(&self, path: &str, message: String) -> InputError {
        InputError::new(self.file, self.manifest.place_of(path), path, message)
    }

    fn refuse(&mut self, is_broken: bool, path: &str, rule: &str) {
        if is_broken {
            self.found.push(self.error(path, format!("Invalid value: {rule}")));
        }
    }

    /// The CEL rules. Upstream reports a whole list where this names the entry.
    fn rules(&mut self, spec: &Value) {
        let template = &spec["template"];
        for (index, it) in elements(&template["spec"]["requirements"]) {
            let (path, operator) = (format!("spec.template.spec.requirements[{index}]"), &it["operator"]);
            self.label(&format!("{path}.key"), it["key"].as_str().unwrap_or_default());
            let count = elements(&it["values"]).count() as u64;
            self.refuse(
                operator == "In" && count == 0,
                &path,
                "requirements with operator 'In' must have a value defined",
            );
            let is_number = it["values"][0].as_str().is_none_or(|it| it.parse::<i64>().is_ok_and(|it| it >= 0));
            let rule = "requirements operator 'Gt', 'Lt', 'Gte', or 'Lte' must have a single positive integer value";
            self.refuse(
                ["Gt", "Lt", "Gte", "Lte"].iter().any(|it| operator == it) && !(count == 1 && is_number),
                &path,
                rule,
            );
            let rule =
                "requirements with 'minValues' must have at least that many values specified in the 'values' field";
            self.refuse(operator == "In" && it["minValues"].as_u64() > Some(count), &path, rule);
        }
        for (key, _) in template["metadata"]["labels"].as_object().into_iter().flatten() {
            self.label(Path::new("spec.template.metadata.labels").key(key).as_str(), key);
        }
        for field in ["group", "kind", "name"] {
            let (path, rule) =
                (format!("spec.template.spec.nodeClassRef.{field}"), format!("{field} may not be empty"));
            self.refuse(template["spec"]["nodeClassRef"][field] == "", &path, &rule);
        }
        for (index, budget) in elements(&spec["disruption"]["budgets"]) {
            let (path, rule) = (format!("spec.disruption.budgets[{index}]"), "'schedule' must be set with 'duration'");
            self.refuse(budget["schedule"].is_null() != budget["duration"].is_null(), &path, rule);
        }
        if !spec["replicas"].is_null() {
            let has_others = spec["limits"].as_object().is_some_and(|limits| limits.keys().any(|it| it != "nodes"));
            self.refuse(has_others, "spec.limits", "only 'limits.nodes' is supported on static NodePools");
            self.refuse(!spec["weight"].is_null(), "spec.weight", "'weight' is not supported on static NodePools");
        }
    }

    fn label(&mut self, path: &str, key: &str) {
        if ["karpenter.sh/nodepool", "kubernetes.io/hostname"].contains(&key) {
            return self.refuse(true, path, &format!("label \"{key}\" is restricted"));
        }
        for (domain, names) in DOMAINS.iter().filter(|it| key.split('/').next().is_some_and(|own| own.ends_with(it.0)))
        {
            let allowed: Vec<String> = names.split(' ').map(|name| format!("{domain}/{name}")).collect();
            if !allowed.iter().any(|it| it == key) {
                let error = self.error(path, format!("Invalid value: label domain \"{domain}\" is restricted"));
                self.found.push(error.suggesting(key, allowed.iter().map(String::as_str)));
            }
        }
    }

    fn changes(&mut self, new: &Value, old: &Value) {
        for field in ["group", "kind"] {
            let [new, old] = [new, old].map(|spec| spec["template"]["spec"]["nodeClassRef"][field].as_str());
            let (path, rule) =
                (format!("spec.template.spec.nodeClassRef.{field}"), format!("nodeClassRef.{field} is immutable"));
            self.refuse(new.zip(old).is_some_and(|(new, old)| new != old), &path, &rule);
        }
        let rule =
            "Cannot transition NodePool between static (replicas set) and dynamic (replicas unset) provisioning modes";
        self.refuse(new["replicas"].is_null() != old["replicas"].is_null(), "spec.replicas", rule);
    }
}
