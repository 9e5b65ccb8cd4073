"""Gangs with EASY backfilling, for pods that ask only for resources.

Jobs start by priority and then by arrival, each with all its pods at once. The first job that must wait gets a
reservation. A later job may pass it if, by the estimates, that does not delay the reservation. With the scheduler alone,
a gang that loses a pod begins again as a whole.

sim run jobs.csv -- python3 backfill.py
"""

import json
import math
import sys
from collections import Counter
from itertools import groupby

Room = dict[str, Counter[str]]  # resources by node

free: Room = {}
waiting: dict[str, dict] = {}
running: dict[str, dict] = {}  # each with its node and its expected end
started_gangs: set[str] = set()
interrupted: set[str] = set()  # the pods that ran, and may come back
stopping: dict[str, str] = {}  # the gang of each pod that must come back before that gang starts


def place(pods: list[dict], *rooms: Room) -> dict[str, str]:
    """Finds nodes that have space in each room, and takes it. Empty unless all pods fit."""
    nodes = {}
    taken: Room = {}
    for pod in pods:
        for node in free:
            needed = taken[node] + pod["requests"] if node in taken else pod["requests"]
            if all(room[node][resource] >= amount for room in rooms for resource, amount in needed.items()):
                nodes[pod["pod"]] = node
                taken[node] = needed
                break
        else:
            return {}
    for room in rooms:
        for node, amounts in taken.items():
            room[node].subtract(amounts)
    return nodes


def reserve(pods: list[dict], now: float) -> tuple[float, Room] | None:
    """Returns when a job is expected to start, and the room that it leaves then. None if it never fits."""
    room = {node: amounts.copy() for node, amounts in free.items()}
    by_end = sorted(running.values(), key=lambda pod: pod["end"])
    for end, leaving in groupby(by_end, key=lambda pod: max(pod["end"], now)):
        for pod in leaving:
            room.get(pod["node"], Counter()).update(pod["requests"])
        if place(pods, room):
            return end, room
    return None


def complete_jobs() -> list[list[dict]]:
    jobs: dict[tuple, list[dict]] = {}
    for name, pod in waiting.items():
        jobs.setdefault(("gang", pod["gang"]) if "gang" in pod else ("pod", name), []).append(pod)
    # A gang that begins again lacks the pods that have done their work.
    ready = [job for job in jobs.values() if len(job) >= job[0].get("gangSize", 1) or job[0]["gang"] in started_gangs]
    ready = [job for job in ready if job[0].get("gang") not in stopping.values()]
    return sorted(ready, key=lambda job: -job[0]["priority"])


def stop_broken_gangs() -> list[dict]:
    """Preempts the rest of each gang from which a pod has come back."""
    decisions = []
    for name in sorted(interrupted & waiting.keys()):
        interrupted.remove(name)
        stopping.pop(name, None)
        gang = waiting[name].get("gang")
        for other, pod in running.items():
            if gang and pod.get("gang") == gang and other not in stopping:
                stopping[other] = gang
                decisions.append({"preempt": {"pod": other, "for": name}})
    return decisions


def decide(now: float) -> list[dict]:
    decisions = stop_broken_gangs()
    reservation = None
    for job in complete_jobs():
        end = now + max(pod.get("estimate", math.inf) for pod in job)
        if reservation is None or (end <= reservation[0] and end < math.inf):
            nodes = place(job, free)
        else:
            nodes = place(job, free, reservation[1])
        if nodes:
            decisions.append({"bind": nodes})
            started_gangs.add(job[0].get("gang", ""))
            for name, node in nodes.items():
                running[name] = waiting.pop(name) | {"node": node, "end": end}
        elif reservation is None:
            reservation = reserve(job, now)
    return decisions


for line in sys.stdin:
    turn = json.loads(line)
    for event in turn["events"]:
        kind, node = event["type"], event.get("node")
        if kind == "pending":
            waiting[event["pod"]] = event | {"requests": +Counter(event["requests"])}
        elif kind == "bound":
            waiting.pop(event["pod"], None)
            running[event["pod"]] = event | {"end": event["time"] + event.get("estimate", math.inf)}
            started_gangs.add(event.get("gang", ""))
        elif kind == "ended":
            waiting.pop(event["pod"], None)
            if running.pop(event["pod"], None) and event["reason"] != "succeeded":
                interrupted.add(event["pod"])
        if "free" in event and event.get("schedulable", node in free):
            free[node] = Counter(event["free"])
        else:
            free.pop(node, None)
    print(json.dumps(decide(turn["time"])), flush=True)
