#!/usr/bin/env python3
"""Plays random histories twice on the real Kueue, and prints those in which both plays agree.

PYTHONPATH=tests/upstream-types python3 -B tests/kueue/record.py "$(.ci/judges 1.37)" "$(.ci/operators kueue)" SEED COUNT

Several histories share a cluster and take their steps together. Their Jobs get no pods, so a victim stops at once.
The script needs kubectl and openssl.
"""

import base64
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

import histories
from histories import FLAVOR_LABEL, GPU, LEVELS, VERSION, Json
from real_server import Server, free_port, real_server

STEPS = 18
SIDE_BY_SIDE = 20
QUIET_SECONDS = 3
# A history that still changes after this time has a loop of preemptions.
LONGEST_STEP_SECONDS = 20
WORKLOADS = f"apis/{VERSION}/namespaces/default/workloads"
JOBS = "apis/batch/v1/namespaces/default/jobs"


class Cluster:
    def __init__(self, server: Server) -> None:
        self.server = server
        trust = ssl.create_default_context(cafile=server.folder / "apiserver.crt")
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)
        self.opener = urllib.request.build_opener(*handlers)
        # By the name of each Job: its Workload, the flavor of its admission, and when that last changed.
        self.workloads: dict[str, str] = {}
        self.flavors: dict[str, str | None] = {}
        self.changed: dict[str, float] = {}

    def send(self, method: str, path: str, body: Json | None = None) -> Any:
        headers = {"Authorization": f"Bearer {self.server.token}", "Content-Type": "application/json"}
        data = json.dumps(body).encode() if body else None
        return self.opener.open(
            urllib.request.Request(f"https://127.0.0.1:{self.server.port}/{path}", data, headers, method=method)
        )

    def create(self, text: str) -> None:
        command = [
            os.environ.get("SIM_KUBECTL", "kubectl"),
            f"--kubeconfig={self.server.folder}/kubeconfig",
            f"--cache-dir={self.server.folder}/cache",
        ]
        subprocess.run(
            [*command, "create", "--validate=false", "-f", "-"],
            input=text,
            text=True,
            check=True,
            stdout=subprocess.DEVNULL,
        )

    def create_all(self, objects: list[Json]) -> None:
        self.create(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def watch(self) -> None:
        """Follows the admissions until the server stops."""
        try:
            for line in self.send("GET", f"{WORKLOADS}?watch=true&timeoutSeconds=3600"):
                event = json.loads(line)
                self.note(event["object"], event["type"] == "DELETED")
        except OSError:
            return

    def note(self, workload: Json, is_deleted: bool) -> None:
        job = workload["metadata"]["ownerReferences"][0]["name"]
        admission = None if is_deleted else workload.get("status", {}).get("admission")
        flavor = next(iter(admission["podSetAssignments"][0]["flavors"].values()))[-1] if admission else None
        if job not in self.flavors or self.flavors[job] != flavor:
            self.changed[job] = time.monotonic()
        self.workloads[job] = workload["metadata"]["name"]
        self.flavors[job] = flavor

    def take_step(self, step: Json, prefix: str) -> None:
        if "submit" in step:
            self.send("POST", JOBS, histories.job_manifest(step["submit"], prefix)).read()
        else:
            job = prefix + step["finish"]
            self.send("DELETE", f"{JOBS}/{job}?propagationPolicy=Background").read()
            self.send("DELETE", f"{WORKLOADS}/{self.workloads[job]}").read()

    def restless(self, prefixes: list[str]) -> list[str]:
        """Waits for quiet, and returns the prefixes of the plays that have not come to rest."""
        deadline = time.monotonic() + LONGEST_STEP_SECONDS
        time.sleep(QUIET_SECONDS)
        while True:
            recent = [job for job, at in self.changed.copy().items() if at > time.monotonic() - QUIET_SECONDS]
            restless = [prefix for prefix in prefixes if any(job.startswith(prefix) for job in recent)]
            if not restless or time.monotonic() > deadline:
                return restless
            time.sleep(0.2)

    def running(self, prefix: str) -> dict[str, str]:
        own = sorted((job, flavor) for job, flavor in self.flavors.copy().items() if job.startswith(prefix) and flavor)
        return {job.removeprefix(prefix): flavor for job, flavor in own}


def install(cluster: Cluster, components: Path, port: int) -> None:
    """Creates the certificate, the definitions and the webhooks of Kueue."""
    folder = cluster.server.folder
    names = "subjectAltName=IP:127.0.0.1,DNS:kueue-ca,DNS:kueue-webhook-service.kueue-system.svc"
    subprocess.run(
        ["openssl", "genrsa", "-traditional", "-out", "tls.key"], cwd=folder, check=True, capture_output=True
    )
    request = f"openssl req -x509 -key tls.key -out tls.crt -days 3650 -subj /CN=kueue-ca -addext {names}"
    subprocess.run(request.split(), cwd=folder, check=True, capture_output=True)
    files = {end: base64.b64encode((folder / f"tls.{end}").read_bytes()).decode() for end in ["crt", "key"]}
    data = {f"{name}.{end}": text for name in ["ca", "tls"] for end, text in files.items()}
    secret = {"name": "kueue-webhook-server-cert", "namespace": "kueue-system"}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kueue-system"}}
    cluster.create_all([namespace, {"apiVersion": "v1", "kind": "Secret", "metadata": secret, "data": data}])
    for file in sorted((components / "crd/bases").iterdir()):
        client = {"url": f"https://127.0.0.1:{port}/convert", "caBundle": files["crt"]}
        conversion = {"strategy": "Webhook", "webhook": {"clientConfig": client, "conversionReviewVersions": ["v1"]}}
        cluster.create(file.read_text().replace("\nspec:\n", f"\nspec:\n  conversion: {json.dumps(conversion)}\n"))
    webhooks = (components / "webhook/manifests.yaml").read_text()
    service = r"service:\n +name: \S+\n +namespace: \S+\n +path: (\S+)"
    webhooks = re.sub(service, rf"url: https://127.0.0.1:{port}\1\n    caBundle: {files['crt']}", webhooks)
    cluster.create(re.sub(r"name: (\w+-webhook-configuration)", r"name: kueue-\1", webhooks))


@contextmanager
def real_kueue(programs: Path, operators: Path, strategies: list[str] | None) -> Iterator[Cluster]:
    with real_server(programs, flags=["--disable-admission-plugins=TaintNodesByCondition"]) as server:
        cluster, port = Cluster(server), free_port()
        install(cluster, (operators / "kueue.source").resolve().parents[1] / "config/components", port)
        settings = histories.configuration(strategies) | {
            "namespace": "kueue-system",
            "webhook": {"host": "127.0.0.1", "port": port, "certDir": str(server.folder)},
            "health": {"healthProbeBindAddress": "0"},
            "metrics": {"bindAddress": "0"},
            "leaderElection": {"leaderElect": False},
            "clientConnection": {"qps": 1000, "burst": 2000},
            "featureGates": {"VisibilityOnDemand": False},
        }
        (server.folder / "kueue.json").write_text(json.dumps(settings))
        command = [str(operators / "kueue"), "--kubeconfig=kubeconfig", "--config=kueue.json", "--zap-log-level=error"]
        with open(server.folder / "kueue.log", "w") as log:
            kueue = subprocess.Popen(command, cwd=server.folder, stdout=log, stderr=log)
        try:
            await_webhooks(cluster)
            threading.Thread(target=cluster.watch, daemon=True).start()
            yield cluster
        finally:
            kueue.kill()
            kueue.wait()


def await_webhooks(cluster: Cluster) -> None:
    for _ in range(120):
        try:
            cluster.send(
                "POST", f"apis/{VERSION}/resourceflavors", histories.of_kueue("ResourceFlavor", "probe")
            ).read()
            return
        except OSError:
            time.sleep(1)
    sys.exit("Kueue did not start:\n" + (cluster.server.folder / "kueue.log").read_text()[-4000:])


def node_manifest(node: Json, prefix: str) -> Json:
    name = prefix + node["name"]
    labels = node["labels"] | {FLAVOR_LABEL: prefix + node["labels"][FLAVOR_LABEL], LEVELS[-1]: name}
    room = {"cpu": "200", "memory": "1Ti", "pods": "110", GPU: str(node["gpus"])}
    status = {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}


def plays(history: Json) -> list[str]:
    return [f"{history['name']}-{play}-" for play in "xy"]


def play(cluster: Cluster, batch: list[Json]) -> list[Json]:
    """Adds the steps to the histories, and returns those whose plays have agreed."""
    objects = histories.shared_manifests()
    for history in batch:
        for prefix in plays(history):
            objects += histories.manifests(history, prefix) + [node_manifest(it, prefix) for it in history["nodes"]]
    cluster.create_all(objects)
    time.sleep(2 * QUIET_SECONDS)
    for number in range(STEPS):
        for history in batch:
            history["steps"].append(histories.draw_step(Random(f"{history['name']} {number}"), history))
            for prefix in plays(history):
                cluster.take_step(history["steps"][-1], prefix)
        restless = cluster.restless([prefix for history in batch for prefix in plays(history)])
        for history in batch.copy():
            first, second = plays(history)
            history["steps"][-1]["running"] = cluster.running(first)
            if cluster.running(first) != cluster.running(second) or first in restless or second in restless:
                batch.remove(history)
                for job in [job for job in cluster.flavors.copy() if job.startswith((first, second))]:
                    stop(cluster, job)
    return batch


def stop(cluster: Cluster, job: str) -> None:
    """Ends a job of a history that is left out, since a loop of preemptions would slow the others."""
    try:
        cluster.take_step({"finish": job}, "")
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise


def main(programs: str, operators: str, first_seed: str, count: str) -> None:
    seed, printed = int(first_seed), 0
    while printed < int(count):
        has_fair_sharing = (seed - int(first_seed)) // SIDE_BY_SIDE % 3 == 2
        batch = [histories.draw(own, has_fair_sharing) for own in range(seed, seed + SIDE_BY_SIDE)]
        seed += SIDE_BY_SIDE
        with real_kueue(Path(programs).resolve(), Path(operators).resolve(), batch[0]["fairSharing"]) as cluster:
            for history in play(cluster, batch)[: int(count) - printed]:
                print(json.dumps(history), flush=True)
                printed += 1
        print(f"{printed} of {seed - int(first_seed)} histories are kept", file=sys.stderr)


if __name__ == "__main__":
    # An exception stops the servers, and the default action of the signal would not.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    main(*sys.argv[1:])
