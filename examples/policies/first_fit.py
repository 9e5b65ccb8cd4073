"""First fit: each pod goes to the first node, by name, that has room for it.

sim run jobs.csv -- python3 first_fit.py
"""

import bisect
import json
import sys

free: dict[str, dict[str, int]] = {}  # the free resources of each node; none if it is not schedulable
with_cpu: list[str] = []  # the nodes that have CPU left, sorted
waiting: dict[str, dict] = {}  # in the order of arrival


def fits(pod: dict, node: str) -> bool:
    room = free[node]
    for resource, amount in pod["requests"].items():
        if amount > 0 and room.get(resource, 0) < amount:
            return False
    return True


def set_room(node: str, room: dict[str, int]) -> None:
    had_cpu = free.get(node, {}).get("cpu", 0) > 0
    has_cpu = room.get("cpu", 0) > 0
    if has_cpu and not had_cpu:
        bisect.insort(with_cpu, node)
    elif had_cpu and not has_cpu:
        with_cpu.remove(node)
    free[node] = room


def decide(events: list[dict]) -> list[dict]:
    new_pods = set()
    changed_nodes = set()
    for event in events:
        kind, node = event["type"], event.get("node", "")
        if kind == "pending":
            waiting[event["pod"]] = event
            new_pods.add(event["pod"])
        elif kind in ("bound", "ended"):
            waiting.pop(event["pod"], None)
            if free.get(node):
                set_room(node, event["free"])
                changed_nodes.add(node)
        elif kind in ("node", "nodeRemoved"):
            set_room(node, event["free"] if event.get("schedulable") else {})
            changed_nodes.add(node)

    bindings = {}
    attempts = []
    for name, pod in waiting.items():
        if pod.get("constrained"):
            # Kubernetes chooses the node of a pod with selectors, affinities or volumes.
            if any(event["type"] != "refused" for event in events):
                attempts.append({"tryBind": {name: None}})
            continue
        requests = pod["requests"]
        if name not in new_pods:
            candidates = sorted(changed_nodes)
        else:
            candidates = with_cpu if requests["cpu"] > 0 else sorted(free)
        for node in candidates:
            if fits(pod, node):
                set_room(node, {key: amount - requests.get(key, 0) for key, amount in free[node].items()})
                bindings[name] = node
                break
    for name in bindings:
        del waiting[name]
    return [{"bind": bindings}, *attempts]


for line in sys.stdin:
    sys.stdout.write(json.dumps(decide(json.loads(line)["events"])) + "\n")
    sys.stdout.flush()
