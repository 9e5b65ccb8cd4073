"""Random histories of jobs in the queues of Kueue, and their manifests.

A history has `cohorts` and `queues` with the spec of each, `fairSharing`, optional `nodes`, and `steps`. A step
has `submit` or `finish`, and in `running` the flavor of each job that is admitted after it.
"""

from random import Random
from typing import Any

type Json = dict[str, Any]

VERSION = "kueue.x-k8s.io/v1beta2"
FLAVOR_LABEL = "example.com/flavor"
LEVELS = ["example.com/block", "example.com/rack", "kubernetes.io/hostname"]
GPU = "nvidia.com/gpu"
PRIORITIES = [0, 10, 20, 30]
STRATEGIES = ["LessThanOrEqualToFinalShare", "LessThanInitialShare"]


def draw(seed: int, has_fair_sharing: bool) -> Json:
    """A history without steps. Every fourth one has a topology."""
    chance = Random(seed)
    has_topology = seed % 4 == 0
    resources = [GPU] if has_topology else chance.choice([["cpu"], ["cpu"], ["cpu", GPU]])
    flavors = chance.choice([["a"], ["a", "b"]])
    cohorts: Json = chance.choice(
        [{"top": {}}, {"top": {}, "left": {"parentName": "top"}, "right": {"parentName": "top"}}]
    )
    if has_fair_sharing or chance.random() < 0.3:
        cohorts["top"]["resourceGroups"] = draw_quotas(chance, resources, flavors, has_limits=False)
    queues = {}
    for number in range(1, chance.randint(2, 4) + 1):
        queues[f"q{number}"] = draw_queue(chance, resources, flavors, list(cohorts))
    history = {"name": f"seed-{seed}", "fairSharing": STRATEGIES if has_fair_sharing else None}
    return history | {"cohorts": cohorts, "queues": queues, "nodes": draw_nodes(chance) * has_topology, "steps": []}


def draw_quotas(chance: Random, resources: list[str], flavors: list[str], has_limits: bool) -> list[Json]:
    quotas = []
    for flavor in flavors:
        amounts = []
        for resource in resources:
            nominal = chance.choice([2, 4, 6, 8])
            amount = {"name": resource, "nominalQuota": str(nominal)}
            for limit in ["borrowingLimit", "lendingLimit"]:
                if has_limits and chance.random() < 0.2:
                    amount[limit] = str(chance.randint(0, nominal))
            amounts.append(amount)
        quotas.append({"name": flavor, "resources": amounts})
    return [{"coveredResources": resources, "flavors": quotas}]


def draw_queue(chance: Random, resources: list[str], flavors: list[str], cohorts: list[str]) -> Json:
    preemption: Json = {
        "withinClusterQueue": chance.choice(["Never", "LowerPriority", "LowerPriority"]),
        "reclaimWithinCohort": chance.choice(["Never", "LowerPriority", "Any"]),
    }
    if preemption["reclaimWithinCohort"] != "Never" and chance.random() < 0.3:
        preemption["borrowWithinCohort"] = {"policy": "LowerPriority"}
    fungibility = {
        name: chance.choice(["MayStopSearch", "TryNextFlavor"]) for name in ["whenCanBorrow", "whenCanPreempt"]
    }
    return {
        "namespaceSelector": {},
        "cohortName": chance.choice(cohorts),
        "queueingStrategy": chance.choice(["BestEffortFIFO", "BestEffortFIFO", "StrictFIFO"]),
        "preemption": preemption,
        "flavorFungibility": fungibility,
        "resourceGroups": draw_quotas(chance, resources, flavors, has_limits=True),
    }


def draw_nodes(chance: Random) -> list[Json]:
    nodes = []
    for flavor in "ab":
        for number in range(chance.randint(3, 6)):
            labels = {FLAVOR_LABEL: flavor, LEVELS[0]: f"block-{number // 4}", LEVELS[1]: f"rack-{number // 2}"}
            nodes.append({"name": f"{flavor}{number}", "labels": labels, "gpus": chance.choice([2, 4, 4])})
    return nodes


def nodes_of(history: Json) -> list[Json]:
    """The name of a node begins with its flavor. Without a topology, one has room for all jobs."""
    return history.get("nodes") or [{"name": name, "labels": {FLAVOR_LABEL: name}, "gpus": 200} for name in "ab"]


def draw_step(chance: Random, history: Json) -> Json:
    steps = history["steps"]
    running = steps[-1]["running"] if steps else {}
    # Kueue's times have whole seconds, so random UIDs would order the jobs that one step has admitted.
    new = [name for name in running if len(steps) > 1 and name not in steps[-2]["running"]]
    if len(new) > 1:
        return {"finish": chance.choice(sorted(new))}
    if running and chance.random() < 0.25:
        return {"finish": chance.choice(sorted(running))}
    queue = chance.choice(list(history["queues"]))
    resources = history["queues"][queue]["resourceGroups"][0]["coveredResources"]
    job = {"name": f"j{len(steps) + 1}", "queue": queue, "priority": chance.choice(PRIORITIES)}
    job |= {"pods": chance.choice([1, 1, 2, 3]), "requests": {name: str(chance.randint(1, 3)) for name in resources}}
    if history["nodes"]:
        kind = chance.choice(["required", "required", "preferred", "unconstrained"])
        level = "true" if kind == "unconstrained" else chance.choice(LEVELS)
        job["annotations"] = {f"kueue.x-k8s.io/podset-{kind}-topology": level}
    return {"submit": job}


def configuration(strategies: list[str] | None) -> Json:
    document: Json = {"apiVersion": "config.kueue.x-k8s.io/v1beta2", "kind": "Configuration"}
    document["integrations"] = {"frameworks": ["batch/job"]}
    return document | ({"fairSharing": {"preemptionStrategies": strategies}} if strategies else {})


def of_kueue(kind: str, name: str, **fields: Any) -> Json:
    return {"apiVersion": VERSION, "kind": kind, "metadata": {"name": name}} | fields


def shared_manifests() -> list[Json]:
    classes = [of_kueue("WorkloadPriorityClass", f"p{value}", value=value) for value in PRIORITIES]
    return [*classes, of_kueue("Topology", "halls", spec={"levels": [{"nodeLabel": level} for level in LEVELS]})]


def renamed(value: Any, prefix: str) -> Any:
    """A spec whose flavors and cohorts have the prefix, so that several plays can share a cluster."""
    if isinstance(value, list):
        return [renamed(item, prefix) for item in value]
    if not isinstance(value, dict):
        return value
    names = ["cohortName", "parentName"] + ["name"] * ("resources" in value)
    return {key: prefix + inner if key in names else renamed(inner, prefix) for key, inner in value.items()}


def manifests(history: Json, prefix: str = "") -> list[Json]:
    found = []
    for flavor in "ab":
        topology = {"topologyName": "halls"} if history.get("nodes") else {}
        spec = {"nodeLabels": {FLAVOR_LABEL: prefix + flavor}, **topology}
        found.append(of_kueue("ResourceFlavor", prefix + flavor, spec=spec))
    for kind, field in [("Cohort", "cohorts"), ("ClusterQueue", "queues")]:
        found += [of_kueue(kind, prefix + name, spec=renamed(spec, prefix)) for name, spec in history[field].items()]
    queues = [prefix + name for name in history["queues"]]
    return found + [of_kueue("LocalQueue", name, spec={"clusterQueue": name}) for name in queues]


def job_manifest(job: Json, prefix: str = "") -> Json:
    resources = {"requests": job["requests"], "limits": job["requests"]}
    container = {"name": "main", "image": "busybox:1.37", "command": ["sleep", "100000"], "resources": resources}
    pod = {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "containers": [container]}
    template = {"metadata": {"annotations": job.get("annotations", {})}, "spec": pod}
    labels = {
        "kueue.x-k8s.io/queue-name": prefix + job["queue"],
        "kueue.x-k8s.io/priority-class": f"p{job['priority']}",
    }
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": prefix + job["name"], "labels": labels},
        "spec": {"parallelism": job["pods"], "completions": job["pods"], "template": template},
    }
