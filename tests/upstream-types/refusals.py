"""Sends random rules and mutated objects to the server of KUBECONFIG, and prints each request with its answer.

python3 -B real_server.py FOLDER python3 -B refusals.py FIRST_SEED COUNT | gzip -n > ../serve/refusals/RELEASE.jsonl.gz
"""

import base64
import copy
import http.client
import json
import os
import re
import ssl
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import random_rules

TEXTS = ["", "x", "A b", "x" * 64, "x" * 300, "x" * 1100, "-1", "1.5", "0,2", "False", "Failed", "Complete"]
TEXTS += ["10.0.0.7", "127.0.0.1", "169.254.0.1", "0.0.0.0", "2001:db8::1", "a.example.com", "a/b/c"]
TEXTS += ["10.0.0.0/24", "10.0.0.7/24", "010.0.0.7", "010.0.0.0/24", "::ffff:10.0.0.7", "1x"]
SAMPLES = [json.loads(line) for line in Path(__file__).with_name("objects.jsonl").read_text().splitlines()]
CONFIG = Path(os.environ["KUBECONFIG"]).read_text()


def setting(name: str) -> str:
    return re.findall(name + r': "?(?:https://)?([^\s",}]+)', CONFIG)[0]


trust = ssl.create_default_context(cadata=base64.b64decode(setting("certificate-authority-data")).decode())
connection = http.client.HTTPSConnection(setting("server"), context=trust)


def send(method: str, path: str, body: object = None) -> tuple[int, dict]:
    media_type = "application/json-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {setting('token')}", "Content-Type": media_type}
    connection.request(method, path, None if body is None else json.dumps(body, separators=(",", ":")), headers)
    response = connection.getresponse()
    return response.status, json.load(response)


def print_release() -> None:
    print(json.dumps({"release": "1." + send("GET", "/version")[1]["minor"]}))


def record(method: str, path: str, body: object) -> None:
    status, answer = send(method, path, body)
    why = answer.get("message", "") if status >= 400 else ""
    factors = re.findall(r"estimated (?:rule|messageExpression) cost exceeds budget by factor of [^x]+x", why)
    print(
        json.dumps({"method": method, "path": path, "body": body, "status": status, "says": factors, "why": why[-200:]})
    )


def places(value: Any, path: tuple = ()) -> Iterator[tuple]:
    keys = range(len(value)) if isinstance(value, list) else value if isinstance(value, dict) else []
    for key in keys:
        # The comparison of random pods covers templates.
        if key not in ("template", "jobTemplate"):
            yield (*path, key)
            yield from places(value[key], (*path, key))


def mutate(draw: Random, document: Any, place: tuple) -> dict:
    """Changes the document, and returns the same change as an operation of a JSON patch."""
    for key in place[:-1]:
        document = document[key]
    old = document[place[-1]]
    path = "".join("/" + str(key).replace("/", "~1") for key in place)
    choices: list = []
    if isinstance(old, bool):
        choices = [not old]
    elif isinstance(old, int):
        choices = [-1, 0, old + 1, old + 2, 70_000]
    elif isinstance(old, str):
        choices = [old.replace("2026", year) for year in ("2025", "2027")] if old.startswith("2026") else TEXTS
    elif isinstance(old, list):
        choices = [old + old]
    if not choices or draw.random() < 0.15:
        del document[place[-1]]
        return {"op": "remove", "path": path}
    document[place[-1]] = draw.choice(choices)
    return {"op": "add", "path": path, "value": document[place[-1]]}


def named(document: dict, name: str) -> dict:
    rest = {key: value for key, value in document.items() if key != "status"}
    return rest | {"metadata": document.get("metadata", {}) | {"name": name}}


def write(draw: Random) -> None:
    number, place = draw.choice([(at, place) for at, it in enumerate(SAMPLES) for place in places(it["object"])])
    path = SAMPLES[number]["path"]
    document = copy.deepcopy(SAMPLES[number]["object"])
    operation = mutate(draw, document, place)
    if place[0] == "status":
        whole = {"op": "add", "path": "/status", "value": document.get("status", {})}
        record("PATCH", f"{path}/o{number}/status?dryRun=All", [whole])
    elif draw.random() < 0.6:
        record("POST", f"{path}?dryRun=All", named(document, draw.choice(["new", "new", "new", "1new"])))
    else:
        record("PATCH", f"{path}/o{number}?dryRun=All", [operation])


def evict(draw: Random, name: str) -> None:
    """Two dry runs, and then the eviction itself."""
    pods = "/api/v1/namespaces/default/pods"
    budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
    meta = {"name": name, "labels": {"evicted": name}}
    ready = {"type": "Ready", "status": draw.choice(["True", "True", "False"])}
    pod = {"phase": draw.choice(["Running", "Running", "Pending", "Succeeded"]), "conditions": [ready]}
    healthy = draw.choice([0, 1, 2])
    budget = {
        "observedGeneration": 1,
        "currentHealthy": healthy,
        "desiredHealthy": 1,
        "disruptionsAllowed": healthy // 2,
    }
    for path, spec, status in [
        (pods, {"schedulerName": "none", "containers": [{"name": "c", "image": "nginx"}]}, pod),
        (budgets, {"minAvailable": 1, "selector": {"matchLabels": meta["labels"]}}, budget),
    ]:
        record("POST", path, {"metadata": meta, "spec": spec})
        record("PATCH", f"{path}/{name}/status", [{"op": "add", "path": "/status", "value": status}])
    conditions = draw.choice([{}, {}, {"preconditions": {"uid": "other"}}])
    for query, options in [("?dryRun=All", {}), ("", {"dryRun": ["All"]}), ("", {})]:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        record("POST", f"{pods}/{name}/eviction{query}", eviction | {"deleteOptions": options | conditions})


def main(first: int, count: int) -> None:
    print_release()
    while send("GET", "/api/v1/namespaces/default/serviceaccounts/default")[0] != 200:
        time.sleep(0.2)
    for number, sample in enumerate(SAMPLES):
        record("POST", sample["path"], named(sample["object"], f"o{number}"))
    for seed in range(first, first + count):
        write(Random(seed))
        if seed % 50 == 0:
            evict(Random(seed), f"e{seed}")
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        record("POST", f"{definitions}?dryRun=All", random_rules.definition(Random(seed)))


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
