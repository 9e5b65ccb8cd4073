"""Fair shares between queues (dominant resource fairness). Kubernetes chooses the nodes.

The queue with the smallest share starts its oldest pod. A pod that has waited for ten minutes may preempt one pod of
a queue that would still have the larger share.

sim run jobs.csv -- python3 fair_share.py
"""

import json
import sys
from collections import Counter, defaultdict

PATIENCE = 600  # seconds

allocatable: dict[str, Counter[str]] = {}
capacity: Counter[str] = Counter()
used: dict[str, Counter[str]] = defaultdict(Counter)  # by queue
waiting: dict[str, dict] = {}
running: dict[str, dict] = {}  # the youngest is last
blocked: dict[str, dict] = {}  # for each queue, the pod that was refused since room was last freed


def share(amounts: Counter[str]) -> float:
    return max((amounts[resource] / total for resource, total in capacity.items() if total > 0), default=0)


def follow(event: dict) -> None:
    kind = event["type"]
    if kind in ("pending", "bound"):
        pod: dict = {"queue": ""} | event | {"requests": Counter(event["requests"])}
        if kind == "pending":
            waiting[pod["pod"]] = pod
        else:
            waiting.pop(pod["pod"], None)
            running[pod["pod"]] = pod
            used[pod["queue"]].update(pod["requests"])
    elif kind == "refused":
        pod = waiting[event["pods"][0]]
        blocked[pod["queue"]] = pod
    else:
        blocked.clear()
        if kind == "ended":
            waiting.pop(event["pod"], None)
            if gone := running.pop(event["pod"], None):
                used[gone["queue"]].subtract(gone["requests"])
        elif kind in ("node", "nodeRemoved"):
            capacity.subtract(allocatable.get(event["node"], {}))
            allocatable[event["node"]] = Counter(event["allocatable"] if event.get("schedulable") else {})
            capacity.update(allocatable[event["node"]])


def preemption_for(pod: dict) -> list[dict]:
    own_share = share(used[pod["queue"]] + pod["requests"])
    for name, victim in reversed(running.items()):
        if victim["requests"] >= pod["requests"] and share(used[victim["queue"]] - victim["requests"]) >= own_share:
            used[victim["queue"]].subtract(running.pop(name)["requests"])
            pod["has_preempted"] = True
            return [{"preempt": {"pod": name, "for": pod["pod"]}}]
    return []


def decide(now: float) -> list[dict]:
    oldest = {pod["queue"]: pod for pod in reversed(waiting.values()) if pod["queue"] not in blocked}
    if oldest:
        pod = min(oldest.values(), key=lambda pod: (share(used[pod["queue"]]), pod["time"]))
        # The next turn comes at once, with the event "bound" or "refused".
        return [{"tryBind": {pod["pod"]: None}}]
    decisions: list[dict] = []
    for pod in blocked.values():
        if now < pod["time"] + PATIENCE:
            decisions.append({"wake": pod["time"] + PATIENCE})
        elif "has_preempted" not in pod:
            decisions += preemption_for(pod)
    return decisions


for line in sys.stdin:
    turn = json.loads(line)
    for event in turn["events"]:
        follow(event)
    print(json.dumps(decide(turn["time"])), flush=True)
