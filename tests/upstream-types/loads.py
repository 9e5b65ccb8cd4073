"""Draws loads from seeds, and plays each against a real API server and against the simulator.

python3 -B tests/upstream-types/loads.py record "$(.ci/judges 1.37)" FIRST COUNT RUNS > recorded.jsonl
python3 -B tests/upstream-types/loads.py judge SIM recorded.jsonl

A recording needs an idle machine with two cores, and Go. The simulated server gets the share of these that the clients
have left. Each figure is the median of RUNS new servers. The judge fails if fewer than 17 in 20 loads agree.
"""

import csv
import json
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from real_server import real_server

type Json = dict[str, Any]

CORES = 2
SECONDS = 25
BEGINS = 15
IDLE_MEMORY = 320e6
# The throughput and the median of a client with fewer answers say nothing.
FEW = 5


def draw_client(chance: random.Random, name: str, is_flood: bool) -> Json:
    user = chance.choice(["account", "account", "account", "system", "admin"])
    most = [30, 100] if user == "admin" else [30, 100, 400, 800]
    return {
        "name": name,
        "namespace": "kube-system" if user == "system" else "space-1",
        "admin": user == "admin",
        "verb": chance.choice(["list", "list", "list", "get", "write"]),
        "scope": chance.choice(["cluster", "namespace", "namespace"]),
        "encoding": chance.choice(["json", "protobuf"]),
        "concurrency": chance.choice(most if is_flood else [1, 4, 16]),
    }


def draw(seed: int) -> Json:
    chance = random.Random(seed)
    resource = chance.choice(["pods", "secrets"])
    if resource == "pods":
        count, fields = chance.randrange(3000, 7000), chance.choice([5, 20, 50])
    else:
        fields = chance.choice([10_000, 40_000, 200_000])
        count = chance.randrange(40_000_000, 120_000_000) // fields
    clients = [draw_client(chance, f"client-{number}", number == 0) for number in range(chance.choice([1, 2]))]
    load = {"seed": seed, "resource": resource, "count": count, "fields": fields, "clients": clients}
    # From etcd, the lists of an administrator would take all memory of the machine.
    uses_cache = chance.random() < 0.75 or any(client["admin"] for client in clients)
    return load | {"namespaces": chance.choice([10, 40]), "seats": chance.choice([60, 120, 600]), "cache": uses_cache}


def manifest(load: Json) -> Json:
    if load["resource"] == "secrets":
        return {"metadata": {"name": "NAME"}, "data": {"value": "QUJD" * (load["fields"] // 4)}}
    container = {
        "name": "main",
        "image": "web:1",
        "env": [{"name": f"SETTING_{number}", "value": f"value-{number}"} for number in range(load["fields"])],
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
        "readinessProbe": {"httpGet": {"port": 8080}},
    }
    return {"metadata": {"name": "NAME", "labels": {"app": "web"}}, "spec": {"containers": [container]}}


def memory(pid: int, field: str) -> int:
    return 1024 * int(re.findall(rf"{field}:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0])


def play(load: Json, programs: Path, flood: Path) -> Json:
    flags = [
        f"--max-requests-inflight={load['seats'] * 2 // 3}",
        f"--max-mutating-requests-inflight={load['seats'] // 3}",
        "--disable-admission-plugins=ServiceAccount",
        "--etcd-count-metric-poll-period=3s",
        "--feature-gates=ListFromCacheSnapshot=false",
    ]
    spaces = ["kube-system", *(f"space-{number}" for number in range(1, load["namespaces"]))]
    orders = load | {"namespaces": spaces, "object": json.dumps(manifest(load)), "seconds": SECONDS}
    with real_server(programs, flags=flags) as server:
        idle = memory(server.pids["kube-apiserver"], "VmRSS")
        command = [str(flood), str(server.port), str(server.folder / "apiserver.crt"), server.token]
        found = json.loads(subprocess.check_output(command, input=json.dumps(orders).encode(), timeout=600))
        found["growth"] = memory(server.pids["kube-apiserver"], "VmHWM") - idle
        levels = json.loads(server.get("apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations"))["items"]
    names = {level["metadata"]["uid"]: level["metadata"]["name"] for level in levels}
    for client in found["clients"]:
        client["level"] = names.get(client["level"], "")
    return found


def record(programs: Path, first: int, count: int, runs: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        flood = Path(folder) / "flood"
        subprocess.run(["go", "build", "-o", flood], cwd=Path(__file__).parent / "flood", check=True)
        os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:CORES])
        for seed in range(first, first + count):
            load = draw(seed)
            plays = [play(load, programs, flood) for _ in range(runs)]
            real = plays[0] | {"growth": statistics.median(each["growth"] for each in plays)}
            for number, client in enumerate(real["clients"]):
                for figure in ["answered", "refused", "median"]:
                    client[figure] = statistics.median(each["clients"][number][figure] for each in plays)
            print(json.dumps({"load": load, "real": real}), flush=True)


def scenario(load: Json, real: Json) -> Json:
    share = {"on": {"components": ["apiserver-1"]}, "cpu": f"{100 - 100 * real['ownCores'] / CORES:.0f}%"}
    workload: list[Json] = [{"manifest": {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "space-1"}}}]
    faults = [{"at": f"{BEGINS}s", "slowMachine": share}]
    for client in load["clients"]:
        name, namespace = client["name"], client["namespace"]
        spec = {"serviceAccountName": name, "containers": [{"name": "main", "image": "client:1"}]}
        metadata = {"name": name, "namespace": namespace}
        workload.append({"manifest": {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}})
        workload.append({"manifest": {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}})
        request = {client["verb"]: load["resource"], "every": "0s", "concurrency": client["concurrency"]}
        if client["verb"] == "list":
            source = "cache" if load["cache"] else "etcd"
            request |= {"scope": client["scope"], "encoding": client["encoding"], "from": source}
        becomes = {"api": [request], "apiUser": "admin" if client["admin"] else "serviceAccount"}
        faults.append({"at": f"{BEGINS}s", "behaviour": {"workload": name, "namespace": namespace, "becomes": becomes}})
    components = dict.fromkeys(["etcd", "apiServers", "controllerManagers", "schedulers"], 1)
    stored = {
        "resource": load["resource"],
        "count": load["count"],
        "size": real["size"],
        "namespaces": load["namespaces"],
    }
    return {
        "version": 1,
        "name": "load",
        "duration": f"{BEGINS + SECONDS}s",
        "initial": "running",
        "cluster": {
            "kubernetesVersion": "1.37",
            "nodes": [{"name": "worker", "count": 1}],
            "controlPlane": components | {"cores": CORES, "memory": "64Gi", "seats": load["seats"]},
            "stored": [stored],
        },
        "workload": workload,
        "faults": faults,
    }


def simulate(sim: str, load: Json, real: Json) -> Json:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "load.json").write_text(json.dumps(scenario(load, real)))
        subprocess.run(
            [sim, "run", folder / "load.json", "--no-plots", "--out", folder / "out"],
            stdout=subprocess.DEVNULL,
            check=True,
        )
        requests, samples = (
            list(csv.DictReader((folder / "out" / file).read_text().splitlines()))
            for file in ["api-requests.csv", "api.csv"]
        )
    clients = []
    for client in load["clients"]:
        row = next((row for row in requests if row["client"].endswith("/" + client["name"])), {})
        counts = {figure: int(row.get(figure, 0)) for figure in ["answered", "refused"]}
        clients.append(counts | {"level": row.get("level", ""), "median": float(row.get("latency_p50") or 0)})
    return {"clients": clients, "growth": max(int(row["memory_bytes"]) for row in samples) - IDLE_MEMORY}


def differences(real: Json, ours: Json) -> list[str]:
    pairs = [("growth", real["growth"], ours["growth"])]
    found = []
    for theirs, own in zip(real["clients"], ours["clients"], strict=True):
        if theirs["level"] and own["level"] and theirs["level"] != own["level"]:
            found.append("level")
        if (theirs["refused"] > 0) != (own["refused"] > 0):
            found.append("refused")
        if max(theirs["answered"], own["answered"]) >= FEW:
            pairs += [(figure, theirs[figure], own[figure]) for figure in ["answered", "median"]]
    return found + [figure for figure, one, other in pairs if max(one, other) > 2 * min(one, other)]


def judge(sim: str, recorded: Path) -> None:
    results = []
    for line in recorded.read_text().splitlines():
        load, real = json.loads(line).values()
        ours = simulate(sim, load, real)
        results.append(differences(real, ours))
        print(
            f"seed {load['seed']}: {', '.join(results[-1]) or 'agrees'}; growth {real['growth'] / 1e6:.0f} MB", end=""
        )
        print(f", simulated {ours['growth'] / 1e6:.0f} MB")
        for theirs, own in zip(real["clients"], ours["clients"], strict=True):
            print(f"    median {theirs['median']:.4f} / {own['median']:.4f}", end="")
            print("".join(f", {name} {theirs[name]} / {own[name]}" for name in ["answered", "refused", "level"]))
    agreeing = results.count([])
    print(f"{agreeing} of {len(results)} loads agree")
    sys.exit(20 * agreeing < 17 * len(results))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["record", programs, first, count, runs]:
            record(Path(programs).resolve(), int(first), int(count), int(runs))
        case ["judge", sim, recorded]:
            judge(sim, Path(recorded))
        case _:
            sys.exit(__doc__)
