#!/usr/bin/env python3
"""Plays histories of the real Kueue in the simulator, and compares the running jobs after each step.

python3 -B tests/kueue/replay.py SIM HISTORIES.jsonl PERCENT

It fails unless that share of the histories has the same jobs in the same flavors after every step.
"""

import csv
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from histories import GPU, Json, configuration, job_manifest, manifests, nodes_of, shared_manifests

STEP_SECONDS = 60


def scenario(history: Json) -> Json:
    config_map = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "kueue-manager-config", "namespace": "kueue-system"},
        "data": {"controller_manager_config.yaml": json.dumps(configuration(history["fairSharing"]))},
    }
    nodes = []
    for node in nodes_of(history):
        capacity = {"cpu": 200, "memory": "1Ti", "extended": {GPU: node["gpus"]}}
        nodes.append({"name": node["name"], "count": 1, "labels": node["labels"], "capacity": capacity})
    steps = []
    for number, step in enumerate(history["steps"], 1):
        action: Json
        if "submit" in step:
            action = {"apply": [{"manifest": job_manifest(step["submit"])}]}
        else:
            action = {"delete": {"kind": "Job", "name": step["finish"]}}
        steps.append({"at": f"{number * STEP_SECONDS}s"} | action)
    return {
        "version": 1,
        "name": "history",
        "duration": f"{(len(steps) + 1) * STEP_SECONDS}s",
        "cluster": {"nodes": nodes},
        "workload": [{"manifest": manifest} for manifest in [config_map, *shared_manifests(), *manifests(history)]],
        "steps": steps,
    }


def first_difference(sim: str, history: Json) -> str | None:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "history.json")
        file.write_text(json.dumps(scenario(history)))
        command = [sim, "run", str(file), "--out", f"{folder}/run", "--no-plots"]
        run = subprocess.run(command, capture_output=True, text=True, check=False)
        if run.returncode != 0:
            return f"status {run.returncode}\n{run.stdout}{run.stderr}"
        pods = list(csv.DictReader(Path(folder, "run/pods.csv").read_text().splitlines()))
    for number, step in enumerate(history["steps"], 1):
        at = (number + 1) * STEP_SECONDS - 1
        alive = [pod for pod in pods if float(pod["scheduled"] or "inf") <= at < float(pod["deleted"] or "inf")]
        running = {pod["workload"].split("/")[-1]: pod["node"][0] for pod in alive}
        if running != step["running"]:
            return f"step {number}: Kueue has {step['running']}, and the simulator {running}"
    return None


def main(sim: str, file: str, percent: str) -> None:
    histories = [json.loads(line) for line in Path(file).read_text().splitlines()]
    agreeing = 0
    for history in histories:
        difference = first_difference(sim, history)
        agreeing += difference is None
        if difference:
            print(f"{history['name']}: {difference}")
    print(f"{agreeing} of {len(histories)} histories agree")
    sys.exit(not histories or 100 * agreeing < int(percent) * len(histories))


if __name__ == "__main__":
    main(*sys.argv[1:])
