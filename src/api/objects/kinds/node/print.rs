//! Tables and pages of nodes. The page includes the resources of the node's pods, as in kubectl.

use clustersim_base::{Order, SortedMap};
use serde_json::Value;

use crate::Quantity;
use crate::pod::is_over;
use crate::print::age::since;
use crate::print::look::{Look, or_none, plain};
use crate::print::page::{Page, date, line};
use crate::print::{Printer, World, age, name};

pub const PRINTER: Printer = Printer { columns: COLUMNS, cells, describe };

const COLUMNS: &[&str] = &[
    "Name",
    "Status",
    "Roles",
    "Age",
    "Version",
    "+Internal-IP",
    "+External-IP",
    "+OS-Image",
    "+Kernel-Version",
    "+Container-Runtime",
];

fn cells(node: &Value, world: &World) -> Vec<String> {
    let info = node.at("status.nodeInfo");
    let or_unknown = |text: &str| if text.is_empty() { "<unknown>".to_owned() } else { text.to_owned() };
    let (kernel, architecture) = (info.text("kernelVersion"), info.text("architecture"));
    vec![
        name(node),
        status(node),
        or_none(&roles(node)).to_owned(),
        age(node, world),
        info.text("kubeletVersion").to_owned(),
        address(node, "InternalIP"),
        address(node, "ExternalIP"),
        or_unknown(info.text("osImage")),
        if kernel.is_empty() || architecture.is_empty() {
            or_unknown(kernel)
        } else {
            format!("{kernel} ({architecture})")
        },
        or_unknown(info.text("containerRuntimeVersion")),
    ]
}

/// The node is NotReady if its Ready condition is False or Unknown. It is Unknown if the condition
/// doesn't exist.
fn status(node: &Value) -> String {
    let ready = node.list("status.conditions").iter().find(|condition| condition.text("type") == "Ready");
    let word = match ready.map(|condition| condition.text("status")) {
        Some("True") => "Ready",
        Some(_) => "NotReady",
        None => "Unknown",
    };
    let cordoned = if node.flag("spec.unschedulable") { ",SchedulingDisabled" } else { "" };
    format!("{word}{cordoned}")
}

/// The node's roles, sorted and joined by commas. Empty if it has none.
fn roles(node: &Value) -> String {
    let mut roles: Vec<&str> = Vec::new();
    for (key, value) in node.pairs("metadata.labels") {
        let role = match key.strip_prefix("node-role.kubernetes.io/") {
            Some(role) => role,
            None if key == "kubernetes.io/role" => value.as_str().unwrap_or_default(),
            None => "",
        };
        if !role.is_empty() {
            roles.push(role);
        }
    }
    roles.order();
    roles.dedup();
    roles.join(",")
}

fn address(node: &Value, kind: &str) -> String {
    let found = node.list("status.addresses").iter().find(|address| address.text("type") == kind);
    found.map_or("<none>", |address| address.text("address")).to_owned()
}

/// The namespace of the kubelets' leases.
const LEASES: &str = "kube-node-lease";

fn describe(node: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", node.text("metadata.name"));
    line!(page, 0, "Roles:\t{}", or_none(&roles(node)));
    page.labels_and_annotations(node);
    line!(page, 0, "CreationTimestamp:\t{}", date(node.at("metadata.creationTimestamp")));
    page.several("Taints", taints(node));
    line!(page, 0, "Unschedulable:\t{}", node.flag("spec.unschedulable"));
    lease(node, world, page);
    conditions(node, page);
    page.line(0, "Addresses:");
    for address in node.list("status.addresses") {
        line!(page, 1, "{}:\t{}", address.text("type"), address.text("address"));
    }
    for (title, field) in [("Capacity", "status.capacity"), ("Allocatable", "status.allocatable")] {
        let amounts = node.pairs(field);
        if !amounts.is_empty() {
            line!(page, 0, "{title}:");
        }
        for (resource, amount) in amounts {
            line!(page, 1, "{resource}:\t{}", plain(amount));
        }
    }
    system(node, page);
    pods(node, world, page);
    // In events about its node, the kubelet uses the node's name as the uid.
    page.events_of(node, &[node.text("metadata.uid"), node.text("metadata.name")], world);
}

fn taints(node: &Value) -> Vec<String> {
    let mut taints: Vec<&Value> = node.list("spec.taints").iter().collect();
    taints.order_by_key(|taint| (taint.text("effect"), taint.text("key")));
    let one = |taint: &Value| {
        let value = taint.text("value");
        let value = if value.is_empty() { String::new() } else { format!("={value}") };
        format!("{}{value}:{}", taint.text("key"), taint.text("effect"))
    };
    taints.into_iter().map(one).collect()
}

fn lease(node: &Value, world: &World, page: &mut Page) {
    let name = node.text("metadata.name");
    let Some(lease) = world.named("Lease", LEASES, name) else {
        return line!(page, 0, "Lease:\tFailed to get lease: leases.coordination.k8s.io \"{name}\" not found");
    };
    let or_unset = |text: &str| if text.is_empty() { "<unset>".to_owned() } else { text.to_owned() };
    let time = |field: &str| if lease.has(field) { date(lease.at(field)) } else { "<unset>".to_owned() };
    page.line(0, "Lease:");
    line!(page, 1, "HolderIdentity:\t{}", or_unset(lease.text("spec.holderIdentity")));
    line!(page, 1, "AcquireTime:\t{}", time("spec.acquireTime"));
    line!(page, 1, "RenewTime:\t{}", time("spec.renewTime"));
}

fn conditions(node: &Value, page: &mut Page) {
    let conditions = node.list("status.conditions");
    if conditions.is_empty() {
        return;
    }
    page.line(0, "Conditions:");
    page.line(1, "Type\tStatus\tLastHeartbeatTime\tLastTransitionTime\tReason\tMessage");
    page.line(1, "----\t------\t-----------------\t------------------\t------\t-------");
    for condition in conditions {
        let (heartbeat, transition) =
            (date(condition.at("lastHeartbeatTime")), date(condition.at("lastTransitionTime")));
        let (kind, status) = (condition.text("type"), condition.text("status"));
        line!(
            page,
            1,
            "{kind} \t{status} \t{heartbeat} \t{transition} \t{} \t{}",
            condition.text("reason"),
            condition.text("message")
        );
    }
}

fn system(node: &Value, page: &mut Page) {
    page.line(0, "System Info:");
    for (title, field) in [
        ("Machine ID", "machineID"),
        ("System UUID", "systemUUID"),
        ("Boot ID", "bootID"),
        ("Kernel Version", "kernelVersion"),
        ("OS Image", "osImage"),
        ("Operating System", "operatingSystem"),
        ("Architecture", "architecture"),
        ("Container Runtime Version", "containerRuntimeVersion"),
        ("Kubelet Version", "kubeletVersion"),
        ("Kube-Proxy Version", "kubeProxyVersion"),
    ] {
        line!(page, 1, "{title}:\t{}", node.at("status.nodeInfo").text(field));
    }
    if !node.text("spec.podCIDR").is_empty() {
        line!(page, 0, "PodCIDR:\t{}", node.text("spec.podCIDR"));
    }
    let ranges: Vec<String> = node.list("spec.podCIDRs").iter().map(plain).collect();
    if !ranges.is_empty() {
        line!(page, 0, "PodCIDRs:\t{}", ranges.join(","));
    }
    if !node.text("spec.providerID").is_empty() {
        line!(page, 0, "ProviderID:\t{}", node.text("spec.providerID"));
    }
}

/// Amounts by resource.
type Amounts = SortedMap<String, Quantity>;

fn pods(node: &Value, world: &World, page: &mut Page) {
    let here = |pod: &&Value| pod.text("spec.nodeName") == node.text("metadata.name") && !is_over(pod);
    let pods: Vec<&Value> = world.kind("Pod", "").filter(here).collect();
    let allocatable = amounts(if node.pairs("status.allocatable").is_empty() {
        node.at("status.capacity")
    } else {
        node.at("status.allocatable")
    });
    line!(page, 0, "Non-terminated Pods:\t({} in total)", pods.len());
    page.line(1, "Namespace\tName\t\tCPU Requests\tCPU Limits\tMemory Requests\tMemory Limits\tAge");
    page.line(1, "---------\t----\t\t------------\t----------\t---------------\t-------------\t---");
    let (mut requests, mut limits) = (Amounts::new(), Amounts::new());
    for pod in pods {
        let (asked, capped) = (effective(pod, "requests"), effective(pod, "limits"));
        let share = |amounts: &Amounts, resource: &str| {
            let amount = amounts.get(resource).copied().unwrap_or_default();
            format!("{amount} ({}%)", percent(amount, allocatable.get(resource).copied().unwrap_or_default()))
        };
        let (namespace, name) = (pod.text("metadata.namespace"), pod.text("metadata.name"));
        let cells =
            [share(&asked, "cpu"), share(&capped, "cpu"), share(&asked, "memory"), share(&capped, "memory")].join("\t");
        let age = since(pod.at("metadata.creationTimestamp"), world.now, "<unknown>");
        line!(page, 1, "{namespace}\t{name}\t\t{cells}\t{age}");
        add(&mut requests, &asked);
        add(&mut limits, &capped);
    }
    allocated(page, &allocatable, &requests, &limits);
}

fn allocated(page: &mut Page, allocatable: &Amounts, requests: &Amounts, limits: &Amounts) {
    page.line(0, "Allocated resources:");
    page.line(1, "(Total limits may be over 100 percent, i.e., overcommitted.)");
    page.line(1, "Resource\tRequests\tLimits");
    page.line(1, "--------\t--------\t------");
    const SHARED: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
    let amount = |amounts: &Amounts, resource: &str| amounts.get(resource).copied().unwrap_or_default();
    let share = |amounts: &Amounts, resource: &str| {
        let used = amount(amounts, resource);
        format!("{used} ({}%)", percent(used, amount(allocatable, resource)))
    };
    let huge = allocatable.keys().map(String::as_str).filter(|resource| resource.starts_with("hugepages-"));
    for resource in SHARED.into_iter().chain(huge) {
        line!(page, 1, "{resource}\t{}\t{}", share(requests, resource), share(limits, resource));
    }
    // Extended resources, such as devices, are shown without a percentage.
    let others = allocatable
        .keys()
        .filter(|resource| !SHARED.contains(&resource.as_str()) && !resource.starts_with("hugepages-"));
    for resource in others.filter(|resource| *resource != "pods") {
        line!(page, 1, "{resource}\t{}\t{}", amount(requests, resource), amount(limits, resource));
    }
}

/// The percentage as an integer, rounded down. 0 if `whole` is 0.
fn percent(part: Quantity, whole: Quantity) -> i128 {
    let (part, whole) = (i128::from(part.milli_value()), i128::from(whole.milli_value()));
    if whole == 0 { 0 } else { part * 100 / whole }
}

fn amounts(map: &Value) -> Amounts {
    let parse = |(resource, amount): (&str, &Value)| Some((resource.to_owned(), Quantity::parse(&plain(amount))?));
    map.pairs("").into_iter().filter_map(parse).collect()
}

fn add(sum: &mut Amounts, more: &Amounts) {
    for (resource, amount) in more {
        let total = sum.entry(resource.clone()).or_default();
        *total = total.saturating_add(*amount);
    }
}

/// The effective requests or limits of a pod (`resource.PodRequests`). This is the sum over its
/// containers and sidecars, or the highest sum of an init container and the sidecars before it,
/// whichever is more. The overhead is added.
fn effective(pod: &Value, side: &str) -> Amounts {
    let of = |container: &Value| amounts(container.at("resources").at(side));
    let mut all = Amounts::new();
    pod.list("spec.containers").iter().for_each(|container| add(&mut all, &of(container)));
    let (mut sidecars, mut peak) = (Amounts::new(), Amounts::new());
    for container in pod.list("spec.initContainers") {
        let mut now = sidecars.clone();
        add(&mut now, &of(container));
        if container.text("restartPolicy") == "Always" {
            add(&mut all, &of(container));
            sidecars = now.clone();
        }
        raise(&mut peak, &now);
    }
    raise(&mut all, &peak);
    let mut overhead = amounts(pod.at("spec.overhead"));
    // The overhead doesn't create a limit if the pod has none.
    overhead.retain(|resource, _| side == "requests" || all.contains_key(resource));
    add(&mut all, &overhead);
    all
}

fn raise(to: &mut Amounts, at_least: &Amounts) {
    for (resource, amount) in at_least {
        let present = to.entry(resource.clone()).or_insert(*amount);
        if *present < *amount {
            *present = *amount;
        }
    }
}
