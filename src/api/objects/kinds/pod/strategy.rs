//! The defaults and rules of pods and templates for the fields that no component reads (k/k
//! `pkg/apis/core/v1/defaults.go`, `pkg/apis/core/validation`).

pub(crate) mod volumes;

use std::net::Ipv4Addr;

use clustersim_base::ReleaseRule;
use serde_json::Value;

use super::RESTART_ALL;
use super::defaults::pulls_always;
use super::served_status::complete_status;
use crate::Kind;
use crate::intake::paths::{each_mut, fill, mirror, part, put, set_defaults, take};
use crate::intake::{Check, Strategy};
use crate::node::taints;
use crate::print::look::Look;
use crate::validation::{
    Violation, Violations, annotation_key, data_key, dns_label, dns_subdomain, label_value, qualified_name,
};

const CONTAINERS: &str = "containers[]|initContainers[]";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

pub(super) const STRATEGY: Strategy = Strategy {
    strict: check_status,
    complete: |pod| {
        each_mut(pod, "spec", &mut complete_spec);
        each_mut(pod, "status", &mut |status| mirror(status, "podIP", "podIPs", Some("ip")));
    },
    complete_in: complete_status,
    prepare: |pod, old| _ = old.inspect(|old| admit_again(part(pod, "spec"), &old["spec"])),
    check: check_pod,
    simplify: |pod| simplify_status(part(pod, "status")),
    kept_by_status: &["ownerReferences"],
    ..Strategy::PLAIN
};

const CONTAINER_DEFAULTS: &[(&str, &str)] = &[
    ("env[].valueFrom.fieldRef.apiVersion", r#""v1""#),
    ("env[].valueFrom.fileKeyRef.optional", "false"),
    ("lifecycle.postStart|preStop.httpGet.path", r#""/""#),
    ("lifecycle.postStart|preStop.httpGet.scheme", r#""HTTP""#),
];

pub(crate) fn complete_spec(spec: &mut Value) {
    // `serviceAccount` is the old name of the field.
    if let Some(account) = spec.get("serviceAccountName").or(spec.get("serviceAccount")).cloned() {
        put(spec, "serviceAccountName", account.clone());
        put(spec, "serviceAccount", account);
    }
    each_mut(spec, CONTAINERS, &mut |container| set_defaults(container, CONTAINER_DEFAULTS));
    each_mut(spec, "volumes[]", &mut |volume| {
        if volume.as_object().is_some_and(|fields| fields.keys().all(|field| field == "name")) {
            part(volume, "emptyDir");
        }
        set_defaults(volume, volumes::DEFAULTS);
        each_mut(volume, "image", &mut |image| {
            let policy = if pulls_always(image.text("reference")) { "Always" } else { "IfNotPresent" };
            fill(image, "pullPolicy", policy.into());
        });
    });
}

/// The admission plugins Priority and DefaultTolerationSeconds also complete an update.
fn admit_again(spec: &mut Value, old: &Value) {
    for field in ["priority", "preemptionPolicy"] {
        fill(spec, field, old[field].clone());
    }
    let mut tolerations = spec.list("tolerations").to_vec();
    for taint in [taints::NOT_READY, taints::UNREACHABLE] {
        let covers = |toleration: &&Value| {
            [taint, ""].contains(&toleration.text("key")) && matches!(toleration.text("effect"), "NoExecute" | "")
        };
        if !tolerations.iter().any(|toleration| covers(&toleration)) {
            tolerations.extend(old.list("tolerations").iter().filter(covers).find(|it| it["key"] == taint).cloned());
        }
    }
    if !tolerations.is_empty() {
        put(spec, "tolerations", tolerations.into());
    }
}

fn simplify_status(status: &mut Value) {
    if status.text("podIP").parse::<Ipv4Addr>().is_err() {
        take(status, "podIP");
    }
    if !matches!(status.text("phase"), "Running" | "Succeeded" | "Failed") {
        take(status, "phase");
    }
    let started = "containerStatuses[]|initContainerStatuses[].state|lastState.running.startedAt";
    set_defaults(status, &[(started, r#""2020-01-01T00:00:00Z""#)]);
}

fn check_pod(pod: &mut Check) {
    pod.each("spec", check_spec);
    if pod.old.is_none() {
        let is_early = pod.has("spec.nodeName") && pod.has("spec.schedulingGates");
        pod.forbid_if(is_early, "spec.nodeName", "cannot be set until all schedulingGates have been cleared");
        pod.forbid_if(pod.has("spec.ephemeralContainers"), "spec.ephemeralContainers", "cannot be set on create");
    } else if pod.has("status.qosClass") {
        pod.fixed("status.qosClass");
    }
}

pub(crate) fn check_template(template: &mut Check) {
    // The other kinds check their labels together with their selector.
    if !template.write.kind.always_restarts() {
        template.labels("metadata.labels");
    }
    for (key, _) in template.value.pairs("metadata.annotations") {
        template.found.check_text(template.path_of("metadata.annotations"), key, annotation_key);
    }
    let field = "spec.ephemeralContainers";
    template.forbid_if(template.has(field), field, "ephemeral containers not allowed in pod template");
    template.each("spec", check_spec);
}

fn check_spec(spec: &mut Check) {
    let pod = spec.value;
    spec.each("volumes[]", volumes::check_source);
    if spec.write.kind == Kind::Pod || spec.follows(ReleaseRule::ImageVolumeReference) {
        spec.require("volumes[].image.reference");
    }
    spec.each(CONTAINERS, |container| check_container(container, pod));
    spec.format("nodeName|serviceAccountName|priorityClassName|runtimeClassName", dns_subdomain);
    spec.format("hostname|subdomain", dns_label);
    spec.addresses("hostAliases[].ip");
    spec.format("hostAliases[].hostnames[]", dns_subdomain);
    spec.format("readinessGates[].conditionType", qualified_name);
    spec.format("schedulingGates[].name", qualified_name);
    spec.unique("schedulingGates", &["name"]);
    spec.format("tolerations[].value", label_value);
    spec.one_of("os.name", &["linux", "windows"]);
    let shares_twice = spec.flag("shareProcessNamespace") && spec.flag("hostPID");
    spec.refuse_if(shares_twice, "shareProcessNamespace", "ShareProcessNamespace and HostPID cannot both be enabled");
    spec.each("securityContext", check_security);
    spec.each("resourceClaims[]", |claim| {
        claim.require("name");
        let why = "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`";
        claim.refuse_if(claim.count(&["resourceClaimName", "resourceClaimTemplateName"]) != 1, "", why);
    });
    check_dns(spec);
    check_placement(spec);
}

fn check_dns(spec: &mut Check) {
    let (has_no_policy, servers) = (spec["dnsPolicy"] == "None", spec.list("dnsConfig.nameservers").len());
    spec.require_if(
        has_no_policy && !spec.has("dnsConfig"),
        "dnsConfig",
        "must provide `dnsConfig` when `dnsPolicy` is None",
    );
    spec.each("dnsConfig", |config| {
        let why = "must provide at least one DNS nameserver when `dnsPolicy` is None";
        config.require_if(has_no_policy && servers == 0, "nameservers", why);
        config.refuse_if(servers > 3, "nameservers", "must not have more than 3 nameservers");
        config.addresses("nameservers[]");
        config.require("options[].name");
    });
}

fn check_placement(spec: &mut Check) {
    let selects = |term: &mut Check| {
        term.label_selector("labelSelector|namespaceSelector");
        for field in ["matchLabelKeys", "mismatchLabelKeys"] {
            let is_alone = term.has(field) && !term.has("labelSelector");
            term.forbid_if(is_alone, field, "must not be specified when labelSelector is not set");
        }
    };
    for terms in [format!("{REQUIRED}.nodeSelectorTerms[]"), format!("{PREFERRED}[].preference")] {
        spec.each(&format!("affinity.nodeAffinity.{terms}"), |term| {
            term.requirements("matchExpressions[]|matchFields[]");
            term.one_of("matchFields[].key", &["metadata.name"]);
        });
    }
    spec.format(
        &format!("affinity.nodeAffinity.{REQUIRED}.nodeSelectorTerms[].matchExpressions[].values[]"),
        label_value,
    );
    for terms in [format!("{REQUIRED}[]"), format!("{PREFERRED}[].podAffinityTerm")] {
        spec.each(&format!("affinity.podAffinity|podAntiAffinity.{terms}"), |term| {
            selects(term);
            term.format("topologyKey", |key| qualified_name(key).filter(|_| !key.is_empty()));
        });
    }
    spec.unique("topologySpreadConstraints", &["topologyKey", "whenUnsatisfiable"]);
    spec.each("topologySpreadConstraints[]", |constraint| {
        selects(constraint);
        constraint.range("minDomains", 1..=i64::MAX, "must be greater than zero");
        let is_soft = constraint.has("minDomains") && constraint["whenUnsatisfiable"] == "ScheduleAnyway";
        let why = "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ScheduleAnyway";
        constraint.refuse_if(is_soft, "minDomains", why);
    });
}

/// The `securityContext` of a pod or a container.
fn check_security(context: &mut Check) {
    let ids = "runAsUser|runAsGroup|fsGroup|supplementalGroups[]";
    context.range(ids, 0..=i32::MAX.into(), "must be between 0 and 2147483647, inclusive");
    let is_admin = context.list("capabilities.add").iter().any(|name| name == "CAP_SYS_ADMIN");
    let escalates = context["allowPrivilegeEscalation"] == false && (is_admin || context.flag("privileged"));
    let why = "cannot be false if `privileged` is true or `capabilities.add` has CAP_SYS_ADMIN";
    context.refuse_if(escalates, "allowPrivilegeEscalation", why);
    context.each("seccompProfile|appArmorProfile", |profile| {
        let (is_local, is_named) = (profile["type"] == "Localhost", profile.has("localhostProfile"));
        profile.require_if(is_local && !is_named, "localhostProfile", "must be set when the type is Localhost");
        profile.refuse_if(!is_local && is_named, "localhostProfile", "can only be set when the type is Localhost");
    });
    context.format("windowsOptions.gmsaCredentialSpecName", dns_subdomain);
    context.format("sysctls[].name", |name| {
        let is_valid = dns_subdomain(&name.replace('_', "-").replace('/', ".")).is_none();
        (!is_valid).then(|| "must be lower case words that are joined by '.' or '/'".to_owned())
    });
}

fn check_container(container: &mut Check, pod: &Value) {
    container.each("securityContext", check_security);
    volumes::check_mounts(container);
    check_environment(container);
    container.each("ports[]", |port| {
        let differs = pod.flag("hostNetwork") && port.has("hostPort") && port["hostPort"] != port["containerPort"];
        port.refuse_if(differs, "hostPort", "must match `containerPort` when `hostNetwork` is true");
    });
    container.each("livenessProbe|readinessProbe|startupProbe", |probe| {
        check_handler(probe);
        probe.range("terminationGracePeriodSeconds", 1..=i64::MAX, "must be greater than 0");
    });
    let field = "readinessProbe.terminationGracePeriodSeconds";
    container.refuse_if(container.has(field), field, "must not be set for readinessProbes");
    container.each("lifecycle.postStart|preStop", |hook| {
        let handlers = hook.count(&["exec", "httpGet", "tcpSocket", "sleep"]);
        hook.require_if(handlers == 0, "", "must specify a handler type");
        hook.forbid_if(handlers > 1, "", "may not specify more than 1 handler type");
        hook.port("httpGet|tcpSocket.port");
        check_handler(hook);
    });
    let actions: &[&str] =
        if container.follows(ReleaseRule::RestartAllContainers) { &["Restart", RESTART_ALL] } else { &["Restart"] };
    container.one_of("restartPolicyRules[].action", actions);
    container.require("resizePolicy[].restartPolicy");
    container.one_of("resizePolicy[].resourceName", &["cpu", "memory"]);
    container.each("resources.claims[]", |claim| {
        let is_known = pod.list("resourceClaims").iter().any(|known| known["name"] == claim["name"]);
        claim.refuse_if(!is_known, "name", "must be one of the names in pod.spec.resourceClaims");
    });
    let amounts = [container.pairs("resources.limits"), container.pairs("resources.requests")].concat();
    let asks_for = |starts: &[&str]| amounts.iter().any(|(name, _)| starts.iter().any(|start| name.starts_with(start)));
    let has_only_pages = asks_for(&["hugepages-"]) && !asks_for(&["cpu", "memory"]);
    container.forbid_if(has_only_pages, "resources", "HugePages require cpu or memory");
}

/// The action of a probe or a hook.
fn check_handler(handler: &mut Check) {
    handler.require("exec.command");
    handler.format("httpGet.httpHeaders[].name", |name| {
        let is_valid = !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
        (!is_valid).then(|| "a valid HTTP header must consist of alphanumeric characters or '-'".to_owned())
    });
}

fn check_environment(container: &mut Check) {
    for source in container.value.list("envFrom") {
        let why = match (source.has("configMapRef"), source.has("secretRef")) {
            (false, false) => "must specify one of: `configMapRef` or `secretRef`",
            (true, true) => "may not have more than one field specified at a time",
            _ => continue,
        };
        container.found.invalid(container.path_of("envFrom"), "", why);
    }
    container.require("envFrom[].configMapRef|secretRef.name");
    container.format("envFrom[].configMapRef|secretRef.name", |name| dns_subdomain(name.trim_end_matches('-')));
    container.each("env[].valueFrom", |source| {
        source.require("configMapKeyRef|secretKeyRef.name|key");
        source.format("configMapKeyRef|secretKeyRef.name", dns_subdomain);
        source.format("configMapKeyRef|secretKeyRef.key", |key| data_key(key).filter(|_| !key.is_empty()));
        check_downward(source, &POD_FIELDS[2..]);
    });
}

/// The fields of a pod that its containers can read. Variables can't have the first two, and files
/// can have only the first five.
const POD_FIELDS: [&str; 12] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.host",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];

/// The source of a variable or a file, if it is one of the `allowed` fields of the pod, or an
/// amount of a container.
fn check_downward(source: &mut Check, allowed: &[&str]) {
    source.require("fieldRef.fieldPath");
    let (path, field) = (source.path_of("fieldRef.fieldPath"), source.value.text("fieldRef.fieldPath"));
    match field.strip_suffix("']").and_then(|field| field.split_once("['")) {
        Some(("metadata.labels", key)) => source.found.check_text(path, key, qualified_name),
        Some(("metadata.annotations", key)) => source.found.check_text(path, key, annotation_key),
        _ if POD_FIELDS.contains(&field) => source.one_of("fieldRef.fieldPath", allowed),
        _ if field.is_empty() => {}
        _ => {
            let why = format!("error converting fieldPath: field label not supported: {field}");
            let allowed = allowed.iter().map(|field| (*field).to_owned()).collect();
            source.found.push(Violation { allowed, ..Violation::invalid(path, field, &why) });
        }
    }
    source.format("resourceFieldRef.resource", |field| {
        let name = field.strip_prefix("limits.").or(field.strip_prefix("requests.")).unwrap_or_default();
        let is_known = matches!(name, "cpu" | "memory" | "ephemeral-storage") || name.starts_with("hugepages-");
        (!is_known).then(|| "must name a request or limit of a standard resource, such as limits.cpu".to_owned())
    });
}

fn check_status(pod: &mut Check) {
    pod.each("status", |status| {
        status.require("conditions[].type");
        status.format("conditions[].type", qualified_name);
        status.format("nominatedNodeName", dns_subdomain);
        status.addresses("podIP");
        for field in ["podIPs", "hostIPs"] {
            status.require(&format!("{field}[].ip"));
            status.addresses(&format!("{field}[].ip"));
            let of_version_6 = status.list(field).iter().filter(|entry| entry.text("ip").contains(':')).count();
            let is_crowded = of_version_6.max(status.list(field).len() - of_version_6) > 1;
            status.refuse_if(is_crowded, field, "may specify no more than one IP for each IP family");
        }
        let differs = status.list("hostIPs").first().is_some_and(|first| first.text("ip") != status.text("hostIP"));
        status.refuse_if(differs, "hostIPs", "must begin with `hostIP`");
    });
}
