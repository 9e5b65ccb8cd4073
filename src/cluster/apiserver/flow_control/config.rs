//! FlowSchemas and PriorityLevelConfigurations: the built-in ones, and those that are stored.

use clustersim_base::{Name, Order};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, Object};
use clustersim_protocol::wire::load::ApiVerb;
use clustersim_protocol::wire::user::{AUTHENTICATED, MASTERS, UserInfo};
use serde_json::Value;

pub const FLOW_SCHEMA: Kind = Kind::of_data("FlowSchema");
pub const PRIORITY_LEVEL: Kind = Kind::of_data("PriorityLevelConfiguration");

const EXEMPT: &str = "exempt";
pub(super) const CATCH_ALL: &str = "catch-all";

/// What a FlowSchema looks at.
pub struct Attributes<'a> {
    pub user: &'a UserInfo,
    pub verb: ApiVerb,
    pub group: &'a str,
    pub resource: &'a str,
    /// Empty for the object itself.
    pub subresource: &'a str,
    /// Empty for a request that is about the whole cluster.
    pub namespace: &'a str,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct LevelConfig {
    pub name: Name,
    pub shares: u32,
    pub lendable_percent: u32,
    pub borrowing_limit_percent: Option<u32>,
    pub excess: Excess,
}

/// What happens to a request that finds no seat.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Excess {
    Exempt,
    Reject,
    Queue { queues: u32, hand: u32, length: u32 },
}

#[derive(Clone, Debug)]
pub(super) struct Schema {
    pub name: Name,
    pub level: Name,
    precedence: i64,
    flows: Flows,
    rules: Vec<Rule>,
}

#[derive(Clone, Copy, Debug)]
enum Flows {
    One,
    ByUser,
    ByNamespace,
}

#[derive(Clone, Debug)]
struct Rule {
    subjects: Vec<Subject>,
    resources: Vec<Resources>,
}

#[derive(Clone, Debug)]
enum Subject {
    User(Name),
    Group(Name),
    Account { namespace: Name, name: Name },
}

#[derive(Clone, Debug)]
struct Resources {
    verbs: Vec<Name>,
    groups: Vec<Name>,
    resources: Vec<Name>,
    namespaces: Vec<Name>,
    cluster_scope: bool,
}

fn fits(pattern: &Name, text: &str) -> bool {
    pattern.as_str() == "*" || pattern.as_str() == text
}

impl Subject {
    fn is(&self, user: &UserInfo) -> bool {
        match self {
            Subject::User(name) => fits(name, &user.username),
            Subject::Group(name) => user.groups.iter().any(|group| fits(name, group)),
            Subject::Account { namespace, name } => {
                user.account().is_some_and(|own| own.0 == namespace.as_str() && fits(name, own.1))
            }
        }
    }

    fn read(subject: &Value) -> Subject {
        let name = |path: &str| Name::new(subject.text(path));
        match subject.text("kind") {
            "Group" => Subject::Group(name("group.name")),
            "ServiceAccount" => {
                Subject::Account { namespace: name("serviceAccount.namespace"), name: name("serviceAccount.name") }
            }
            _ => Subject::User(name("user.name")),
        }
    }
}

impl Resources {
    fn cover(&self, request: &Attributes) -> bool {
        let any = |patterns: &[Name], text: &str| patterns.iter().any(|pattern| fits(pattern, text));
        let is_resource = |pattern: &Name| {
            let named = pattern.split_once('/').unwrap_or((pattern, ""));
            pattern.as_str() == "*" || named == (request.resource, request.subresource)
        };
        let is_in_scope =
            if request.namespace.is_empty() { self.cluster_scope } else { any(&self.namespaces, request.namespace) };
        is_in_scope
            && any(&self.verbs, request.verb.name())
            && any(&self.groups, request.group)
            && self.resources.iter().any(is_resource)
    }

    fn read(rule: &Value) -> Resources {
        let names = |field: &str| rule.list(field).iter().filter_map(Value::as_str).map(Name::new).collect();
        Resources {
            verbs: names("verbs"),
            groups: names("apiGroups"),
            resources: names("resources"),
            namespaces: names("namespaces"),
            cluster_scope: rule.flag("clusterScope"),
        }
    }

    fn everywhere(verbs: &[&str], group: &str, resources: &[&str]) -> Resources {
        let names = |all: &[&str]| all.iter().copied().map(Name::new).collect();
        let (verbs, groups, resources) = (names(verbs), names(&[group]), names(resources));
        Resources { verbs, groups, resources, namespaces: names(&["*"]), cluster_scope: true }
    }
}

impl Schema {
    pub fn matches(&self, request: &Attributes) -> bool {
        self.rules.iter().any(|rule| {
            rule.subjects.iter().any(|subject| subject.is(request.user))
                && rule.resources.iter().any(|resources| resources.cover(request))
        })
    }

    /// What tells the flow of a request from the other flows of this schema.
    pub fn flow<'a>(&self, request: &Attributes<'a>) -> &'a str {
        match self.flows {
            Flows::One => "",
            Flows::ByUser => &request.user.username,
            Flows::ByNamespace => request.namespace,
        }
    }

    fn read(object: &Object) -> Schema {
        let spec = object.field("spec");
        let rule = |rule: &Value| Rule {
            subjects: rule.list("subjects").iter().map(Subject::read).collect(),
            resources: rule.list("resourceRules").iter().map(Resources::read).collect(),
        };
        Schema {
            name: object.meta().name.clone(),
            level: Name::new(spec.text("priorityLevelConfiguration.name")),
            precedence: spec.at("matchingPrecedence").as_i64().unwrap_or(1000),
            flows: match spec.text("distinguisherMethod.type") {
                "ByUser" => Flows::ByUser,
                "ByNamespace" => Flows::ByNamespace,
                _ => Flows::One,
            },
            rules: spec.list("rules").iter().map(rule).collect(),
        }
    }
}

impl LevelConfig {
    fn read(object: &Object) -> LevelConfig {
        let spec = object.field("spec");
        let is_exempt = spec.text("type") == "Exempt";
        let own = spec.at(if is_exempt { "exempt" } else { "limited" });
        let number = |path: &str| own.at(path).as_u64().and_then(|number| u32::try_from(number).ok());
        let queuing = |field: &str, default: u32| {
            number(&format!("limitResponse.queuing.{field}")).filter(|number| *number > 0).unwrap_or(default)
        };
        let excess = if is_exempt {
            Excess::Exempt
        } else if own.text("limitResponse.type") == "Queue" {
            let queues = queuing("queues", 64);
            Excess::Queue { queues, hand: queuing("handSize", 8).min(queues), length: queuing("queueLengthLimit", 50) }
        } else {
            Excess::Reject
        };
        LevelConfig {
            name: object.meta().name.clone(),
            shares: number("nominalConcurrencyShares").unwrap_or(if is_exempt { 0 } else { 30 }),
            lendable_percent: number("lendablePercent").unwrap_or(0).min(100),
            borrowing_limit_percent: number("borrowingLimitPercent"),
            excess,
        }
    }
}

/// The levels that every server has (upstream `apis/flowcontrol/bootstrap/default.go`).
fn built_in_levels() -> Vec<LevelConfig> {
    let queued = |queues, hand| Excess::Queue { queues, hand, length: 50 };
    let rows = [
        (EXEMPT, 0, 0, Excess::Exempt),
        ("leader-election", 10, 0, queued(16, 4)),
        ("node-high", 40, 25, queued(64, 6)),
        ("system", 30, 33, queued(64, 6)),
        ("workload-high", 40, 50, queued(128, 6)),
        ("workload-low", 100, 90, queued(128, 6)),
        ("global-default", 20, 50, queued(128, 6)),
        (CATCH_ALL, 5, 0, Excess::Reject),
    ];
    let mut levels = Vec::new();
    for (name, shares, lendable_percent, excess) in rows {
        levels.push(LevelConfig { name: name.into(), shares, lendable_percent, borrowing_limit_percent: None, excess });
    }
    levels
}

/// Their schemas, without that of the health checks.
fn built_in_schemas() -> Vec<Schema> {
    use Flows::{ByNamespace, ByUser, One};
    let group = |name: &str| vec![Subject::Group(name.into())];
    let manager = Subject::User("system:kube-controller-manager".into());
    let scheduler = Subject::User("system:kube-scheduler".into());
    let of_system = Subject::Account { namespace: "kube-system".into(), name: "*".into() };
    let leaders = vec![manager.clone(), scheduler.clone(), of_system.clone()];
    let all = || vec![Resources::everywhere(&["*"], "*", &["*"])];
    let leases = |verbs: &[&str]| Resources::everywhere(verbs, "coordination.k8s.io", &["leases"]);
    let heartbeats = vec![Resources::everywhere(&["*"], "", &["nodes", "nodes/status"]), leases(&["*"])];
    let rows = [
        (EXEMPT, EXEMPT, 1, One, group(MASTERS), all()),
        ("system-leader-election", "leader-election", 100, ByUser, leaders, vec![leases(&["get", "create", "update"])]),
        ("system-node-high", "node-high", 400, ByUser, group("system:nodes"), heartbeats),
        ("system-nodes", "system", 500, ByUser, group("system:nodes"), all()),
        ("kube-controller-manager", "workload-high", 800, ByNamespace, vec![manager], all()),
        ("kube-scheduler", "workload-high", 800, ByNamespace, vec![scheduler], all()),
        ("kube-system-service-accounts", "workload-high", 900, ByNamespace, vec![of_system], all()),
        ("service-accounts", "workload-low", 9000, ByUser, group("system:serviceaccounts"), all()),
        ("global-default", "global-default", 9900, ByUser, group(AUTHENTICATED), all()),
        (CATCH_ALL, CATCH_ALL, 10000, ByUser, group("*"), all()),
    ];
    let mut schemas = Vec::new();
    for (name, level, precedence, flows, subjects, resources) in rows {
        let rules = vec![Rule { subjects, resources }];
        schemas.push(Schema { name: name.into(), level: level.into(), precedence, flows, rules });
    }
    schemas
}

/// The built-in objects with the stored ones, which replace those of the same name unless these are
/// mandatory. The schemas are in the order in which they are tried, and each has its level.
pub(super) fn merged(stored: &[&Object]) -> (Vec<Schema>, Vec<LevelConfig>) {
    let (mut schemas, mut levels) = (built_in_schemas(), built_in_levels());
    for object in stored {
        let name = &object.meta().name;
        if [EXEMPT, CATCH_ALL].contains(&name.as_str()) {
            continue;
        } else if object.kind() == FLOW_SCHEMA {
            schemas.retain(|schema| schema.name != *name);
            schemas.push(Schema::read(object));
        } else {
            levels.retain(|level| level.name != *name);
            levels.push(LevelConfig::read(object));
        }
    }
    schemas.retain(|schema| levels.iter().any(|level| level.name == schema.level));
    schemas.order_by_key(|schema| (schema.precedence, schema.name.clone()));
    (schemas, levels)
}
