#!/usr/bin/env python3
"""Compares the allocation of devices with that of the real scheduler, in random cases.

PYTHONPATH=tests/upstream-types python3 -B tests/devices/judge.py record "$(.ci/judges 1.37)" SEED COUNT >CASES.jsonl
PYTHONPATH=tests/upstream-types python3 -B tests/devices/judge.py replay SIM CASES.jsonl

A case has its own nodes and drivers. Each step creates a pod for one node, and may first delete a running one. A pod
that gets no node is deleted, so that no two pods race. Recording needs kubectl and openssl.
"""

import csv
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from random import Random
from typing import Any

from real_server import Server, real_server

type Json = dict[str, Any]

STEPS = 8
NODES = ["a", "b"]
CONTROLLERS = "resourceclaim-controller,serviceaccount-controller,garbage-collector-controller"
SELECTORS = [
    "device.attributes['DRIVER'].model == 'big'",
    "device.attributes['DRIVER'].model in ['small', 'other']",
    "device.capacity['DRIVER'].memory.compareTo(quantity('40Gi')) >= 0",
    "device.attributes['DRIVER'].firmware.isGreaterThan(semver('1.5.0'))",
    "'numa' in device.attributes['common.example.com']",
]


def manifest(kind: str, name: str, spec: Json, version: str = "resource.k8s.io/v1") -> Json:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def draw_device(chance: Random, name: str) -> Json:
    attributes: Json = {"model": {"string": chance.choice(["big", "small"])}}
    attributes["firmware"] = {"version": chance.choice(["1.0.0", "2.1.0"])}
    if chance.random() < 0.85:
        attributes["common.example.com/numa"] = {"int": chance.randint(0, 1)}
    memory = {"value": chance.choice(["16Gi", "40Gi", "80Gi"])}
    return {"name": name, "attributes": attributes, "capacity": {"memory": memory}}


def draw_slices(chance: Random, driver: str, pool: str, place: Json) -> list[Json]:
    count = chance.choice([1, 1, 2])
    slices = []
    for number, generation in enumerate([2] * count + [1] * (chance.random() < 0.2)):
        devices = [draw_device(chance, f"d{number}-{index}") for index in range(chance.randint(1, 5))]
        of_pool = {"name": pool, "generation": generation, "resourceSliceCount": count}
        spec = {"driver": driver, "pool": of_pool, "devices": devices} | place
        slices.append(manifest("ResourceSlice", f"{pool}-{driver}-{number}", spec))
    return slices


def draw_claim(chance: Random, drivers: list[str]) -> Json:
    requests = []
    for number in range(chance.choice([1, 1, 2])):
        driver = chance.choice(drivers)
        exactly: Json = {"deviceClassName": driver}
        exactly |= {"allocationMode": "All"} if chance.random() < 0.1 else {"count": chance.choice([1, 1, 1, 2, 3])}
        if chance.random() < 0.5:
            exactly["selectors"] = [{"cel": {"expression": chance.choice(SELECTORS).replace("DRIVER", driver)}}]
        requests.append({"name": f"r{number}", "exactly": exactly})
    constraint: Json = {"matchAttribute": chance.choice(["common.example.com/numa", f"{drivers[0]}/model"])}
    constraint |= {"requests": ["r0"]} if chance.random() < 0.3 else {}
    return {"devices": {"requests": requests, "constraints": [constraint] * (chance.random() < 0.4)}}


def objects_of(seed: int) -> tuple[list[Json], list[Json]]:
    """The devices and claims of a case, and the pod of each step."""
    chance, case = Random(seed), f"c{seed}"
    drivers = [f"{kind}.{case}.example.com" for kind in ["gpu", "nic"]]
    objects = []
    for driver in drivers:
        selector = {"cel": {"expression": f"device.driver == '{driver}'"}}
        objects.append(manifest("DeviceClass", driver, {"selectors": [selector]}))
        for node in NODES:
            objects += draw_slices(chance, driver, f"{case}-{node}", {"nodeName": f"{case}-{node}-1"})
    if chance.random() < 0.1:
        objects += draw_slices(chance, drivers[1], f"{case}-all", {"allNodes": True})
    objects.append(manifest("ResourceClaim", f"{case}-shared", draw_claim(chance, drivers)))
    pods = []
    for step in range(STEPS):
        name = f"{case}-p{step}"
        claims = [{"name": "shared", "resourceClaimName": f"{case}-shared"}] * (chance.random() < 0.25)
        for number in range(chance.choice([0, 1]) if claims else chance.choice([1, 1, 1, 2])):
            objects.append(manifest("ResourceClaimTemplate", f"{name}-{number}", {"spec": draw_claim(chance, drivers)}))
            claims.append({"name": f"own-{number}", "resourceClaimTemplateName": f"{name}-{number}"})
        spec: Json = {"containers": [{"name": "main", "image": "pause"}], "terminationGracePeriodSeconds": 0}
        on_node = {"kubernetes.io/hostname": f"{case}-{chance.choice(NODES)}-1"}
        pods.append(manifest("Pod", name, spec | {"nodeSelector": on_node, "resourceClaims": claims}, "v1"))
    return objects, pods


def kubectl(server: Server, *arguments: str, objects: list[Json] | None = None) -> None:
    command = [
        os.environ.get("SIM_KUBECTL", "kubectl"),
        f"--kubeconfig={server.folder}/kubeconfig",
        f"--cache-dir={server.folder}/cache",
        *arguments,
    ]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    subprocess.run(command, input=text, text=True, check=True, stdout=subprocess.DEVNULL)


def settled(server: Server, path: str, is_settled: Callable[[Json], bool]) -> list[Json]:
    """The objects of a list, when all have been settled twice in a row."""
    was_settled = False
    for _ in range(120):
        time.sleep(1.5)
        items: list[Json] = json.loads(server.get(path))["items"]
        if was_settled and all(map(is_settled, items)):
            return items
        was_settled = all(map(is_settled, items))
    sys.exit(f"{path} did not settle:\n{(server.folder / 'log').read_text()[-4000:]}")


def is_decided(pod: Json) -> bool:
    reasons = [condition.get("reason") for condition in pod["status"].get("conditions", [])]
    return "nodeName" in pod["spec"] or "Unschedulable" in reasons or "SchedulerError" in reasons


def delete(server: Server, pods: list[str]) -> None:
    if pods:
        kubectl(server, "delete", "pod", "--wait=false", *pods)

    def is_free_of_them(claim: Json) -> bool:
        users = [user["name"] for user in claim["status"].get("reservedFor", [])]
        return not set(users) & set(pods) and bool(users) == ("allocation" in claim["status"])

    settled(server, "apis/resource.k8s.io/v1/resourceclaims", is_free_of_them)


def node_manifest(name: str) -> Json:
    room = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": {"capacity": room, "allocatable": room}}


def record(programs: Path, seeds: range) -> None:
    cases: Json = {f"c{seed}": {"seed": seed, "deleted": [], "placed": []} for seed in seeds}
    with ExitStack() as stack:
        server = stack.enter_context(real_server(programs, flags=["--disable-admission-plugins=TaintNodesByCondition"]))
        log = stack.enter_context(open(server.folder / "log", "a"))
        flags = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"]
        flags += ["--kube-api-qps=1000", "--kube-api-burst=1000"]
        for name, own in [("kube-scheduler", []), ("kube-controller-manager", [f"--controllers={CONTROLLERS}"])]:
            process = subprocess.Popen([programs / name, *flags, *own], cwd=server.folder, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
        objects = [node_manifest(f"{case}-{node}-1") for case in cases for node in NODES]
        objects += [object for seed in seeds for object in objects_of(seed)[0]]
        kubectl(server, "create", "--validate=false", "-f", "-", objects=objects)
        time.sleep(10)
        for step in range(STEPS):
            kubectl(server, "create", "--validate=false", "-f", "-", objects=[objects_of(it)[1][step] for it in seeds])
            pods = settled(server, "api/v1/pods", is_decided)
            bound = sorted(pod["metadata"]["name"] for pod in pods if "nodeName" in pod["spec"])
            delete(server, [pod["metadata"]["name"] for pod in pods if "nodeName" not in pod["spec"]])
            for name, case in cases.items():
                running, chance = [pod for pod in bound if pod.startswith(f"{name}-")], Random(f"{name} {step}")
                case["placed"].append(f"{name}-p{step}" in running)
                case["deleted"].append(chance.choice(running) if running and chance.random() < 0.3 else None)
            delete(server, [case["deleted"][-1] for case in cases.values() if case["deleted"][-1]])
    for case in cases.values():
        print(json.dumps(case))


def scenario(case: Json) -> Json:
    objects, pods = objects_of(case["seed"])
    steps: list[Json] = []
    for number, pod in enumerate(pods):
        steps.append({"at": f"{30 * number + 30}s", "apply": [{"manifest": pod}]})
        unplaced = None if case["placed"][number] else pod["metadata"]["name"]
        for delay, name in [(40, unplaced), (50, case["deleted"][number])]:
            steps += [{"at": f"{30 * number + delay}s", "delete": {"kind": "Pod", "name": name}}] * bool(name)
    cluster = {"kubernetesVersion": "1.37", "nodes": [{"name": f"c{case['seed']}-{it}", "count": 1} for it in NODES]}
    workload = [{"manifest": object} for object in objects]
    return {"version": 1, "name": "case", "duration": "5m", "cluster": cluster, "workload": workload, "steps": steps}


def replay(sim: str, cases: list[Json]) -> None:
    agreeing = 0
    for case in cases:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "case.json").write_text(json.dumps(scenario(case)))
            command = [sim, "run", f"{folder}/case.json", "--out", f"{folder}/run", "--no-plots"]
            run = subprocess.run(command, capture_output=True, text=True, check=False)
            table = Path(folder, "run/pods.csv").read_text() if run.returncode == 0 else ""
        placed = [bool(pod["node"]) for pod in csv.DictReader(table.splitlines())]
        agreeing += placed == case["placed"]
        if placed != case["placed"]:
            print(f"seed {case['seed']}: the scheduler placed {case['placed']}, and the simulator {placed}")
            print(run.stdout + run.stderr if run.returncode else "", end="")
    print(f"{agreeing} of {len(cases)} cases agree")
    sys.exit(not cases or agreeing < len(cases))


if __name__ == "__main__":
    # An exception stops the servers, and the default action of the signal would not.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    match sys.argv[1:]:
        case ["record", programs, first, count]:
            record(Path(programs).resolve(), range(int(first), int(first) + int(count)))
        case ["replay", sim, file]:
            replay(sim, [json.loads(line) for line in Path(file).read_text().splitlines()])
        case _:
            sys.exit(__doc__)
