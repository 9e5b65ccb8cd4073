"""Plays random histories of a kind with two versions, and prints the answers.

    python3 -B tests/serve/versions.py [FIRST_SEED COUNT]

transcripts/ has the answers of a real server for the default seeds.
"""

import json
import random
import sys
from typing import Any

from transcript import begin, must, send, show, until
from webhooks import DEFINITIONS, client

STEPS = 40
NAMES = ["a", "b"]
MANAGERS = ["one", "two", "three"]
FINALIZER = "example.com/keep"
INTEGER = {"type": "integer"}
TEXT = {"type": "string"}
TAGS = {"type": "object", "additionalProperties": TEXT}


def fields(**properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties}


def to_v2(spec: dict[str, Any]) -> dict[str, Any]:
    """v2 renames one field, and moves another one down."""
    new = {name: value for name, value in spec.items() if name not in ["size", "tags"]}
    if "size" in spec:
        new["replicas"] = spec["size"]
    if "tags" in spec:
        new["options"] = {"tags": spec["tags"]}
    return new


def to_v1(spec: dict[str, Any]) -> dict[str, Any]:
    old = {name: value for name, value in spec.items() if name not in ["replicas", "options"]}
    if "replicas" in spec:
        old["size"] = spec["replicas"]
    if "tags" in spec.get("options", {}):
        old["tags"] = spec["options"]["tags"]
    return old


def convert(request: Any) -> Any:
    wanted = request["desiredAPIVersion"]
    for item in request["objects"]:
        if "spec" in item and item["apiVersion"] != wanted:
            item["spec"] = (to_v2 if wanted.endswith("v2") else to_v1)(item["spec"])
        item["apiVersion"] = wanted
    return {"result": {"status": "Success"}, "convertedObjects": request["objects"]}


class History:
    """One kind, and the random requests for its objects."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.random = random.Random(seed)
        self.group = f"g{seed}.example.com"
        self.has_webhook = seed % 4 != 0
        self.versions = ["v1", "v2"]
        self.storage = self.random.choice(self.versions)
        self.revision = 0
        self.resource_versions: dict[str, str] = {}
        must(f"POST {DEFINITIONS}", {"metadata": {"name": f"pools.{self.group}"}, "spec": self.definition()})

    def is_new(self, version: str) -> bool:
        """Without a webhook, both versions have the same fields."""
        return self.has_webhook and version == "v2"

    def size_field(self, version: str) -> str:
        return "replicas" if self.is_new(version) else "size"

    def definition(self) -> dict[str, Any]:
        webhook = {"conversionReviewVersions": ["v1"], "clientConfig": client("convert", convert)}
        return {
            "group": self.group,
            "scope": "Namespaced",
            "names": {"kind": "Pool", "plural": "pools"},
            "conversion": {"strategy": "Webhook", "webhook": webhook} if self.has_webhook else {"strategy": "None"},
            "versions": [self.version(name) for name in self.versions],
        }

    def version(self, name: str) -> dict[str, Any]:
        old = fields(size=INTEGER, note=TEXT, tags=TAGS)
        new = fields(replicas=INTEGER, note=TEXT, options=fields(tags=TAGS))
        # The default shows when a server has seen this revision of the definition.
        probe = fields(revision=INTEGER | {"default": self.revision})
        size = f".spec.{self.size_field(name)}"
        schema = fields(spec=new if self.is_new(name) else old, status=fields(ready=INTEGER), probe=probe)
        return {
            "name": name,
            "served": True,
            "storage": name == self.storage,
            "schema": {"openAPIV3Schema": schema},
            "subresources": {"status": {}, "scale": {"specReplicasPath": size, "statusReplicasPath": ".status.ready"}},
            "selectableFields": [{"jsonPath": size}],
        }

    def path(self, version: str) -> str:
        return f"/apis/{self.group}/{version}/namespaces/default/pools"

    def document(self, version: str, name: str, **parts: Any) -> dict[str, Any]:
        return {"apiVersion": f"{self.group}/{version}", "kind": "Pool", "metadata": {"name": name}, **parts}

    def await_definition(self) -> None:
        def is_current() -> bool:
            probe = self.document(self.storage, "probe", probe={})
            _, answer, _ = send(f"POST {self.path(self.storage)}?dryRun=All", probe)
            return answer.get("probe") == {"revision": self.revision}

        until(is_current)

    def redefine(self) -> None:
        self.revision += 1
        must(f"PATCH {DEFINITIONS}/pools.{self.group}", {"spec": self.definition()})
        self.await_definition()

    def spec(self, version: str) -> dict[str, Any]:
        tags = {name: self.random.choice("xy") for name in self.random.sample("pq", self.random.randint(1, 2))}
        whole = {"size": self.random.randint(1, 3), "note": self.random.choice("mn"), "tags": tags}
        spec = {name: whole[name] for name in self.random.sample(list(whole), self.random.randint(1, 3))}
        return to_v2(spec) if self.is_new(version) else spec

    def ask(self, name: str, request: str, body: Any = None) -> None:
        """Prints the object, its managers, and whether it has been written."""
        code, answer, _ = send(request, body)
        label = f"{self.seed} {request.replace(self.group, 'GROUP').replace('/namespaces/default', '')}"
        if body is not None:
            label += f" {json.dumps(body.get('spec') or body.get('status') or {}, sort_keys=True)}"
        if code >= 300 or answer["kind"] == "Status":
            causes = answer.get("details", {}).get("causes", []) if code == 409 else []
            show(label, [code, *sorted(f"{it['field']} {it['message']}" for it in causes)])
            return
        meta = answer["metadata"]
        is_written = self.resource_versions.get(name) != meta["resourceVersion"]
        self.resource_versions[name] = meta["resourceVersion"]
        managers = [
            [it["manager"], it["operation"], it["apiVersion"].split("/")[1], it.get("subresource", ""), it["fieldsV1"]]
            for it in meta.get("managedFields", [])
        ]
        managers.sort(key=lambda it: it[:4])
        show(label, [code, answer.get("spec"), answer.get("status"), meta.get("generation"), is_written, managers])

    def write(self, version: str, name: str) -> None:
        path = f"{self.path(version)}/{name}"
        manager = f"fieldManager={self.random.choice(MANAGERS)}"
        force = self.random.choice(["", "", "&force=true"])
        status = {"ready": self.random.randint(1, 2)}
        match self.random.choice(["apply"] * 6 + ["patch", "patch", "empty", "status", "scale", "keep", "delete"]):
            case "apply":
                self.ask(name, f"APPLY {path}?{manager}{force}", self.document(version, name, spec=self.spec(version)))
            case "patch":
                self.ask(name, f"PATCH {path}?{manager}", {"spec": self.spec(version)})
            case "empty":
                self.ask(name, f"PATCH {path}?{manager}", {})
            case "status":
                self.ask(name, f"APPLY {path}/status?{manager}{force}", self.document(version, name, status=status))
            case "scale":
                self.ask(name, f"PATCH {path}/scale?{manager}", {"spec": {"replicas": self.random.randint(1, 3)}})
            case "keep":
                finalizers = self.random.choice([[FINALIZER], None])
                self.ask(name, f"PATCH {path}?{manager}", {"metadata": {"finalizers": finalizers}})
            case _:
                self.ask(name, f"DELETE {path}")

    def selector(self, version: str) -> str:
        operator = self.random.choice(["%3D", "%21%3D"])
        return f"fieldSelector=spec.{self.size_field(version)}{operator}{self.random.randint(1, 3)}"

    def listed(self, query: str, version: str) -> Any:
        """A real server refuses lists while it fills the cache of a changed definition."""
        until(lambda: send(f"GET {self.path(version)}?{query}")[0] == 200)
        return must(f"GET {self.path(version)}?{query}")

    def select(self, version: str) -> None:
        selector = self.selector(version)
        show(
            f"{self.seed} {version} {selector}",
            [it["metadata"]["name"] for it in self.listed(selector, version)["items"]],
        )

    def watch(self, version: str) -> None:
        """Prints the events that a selector gives for a few writes. A last object ends them."""
        selector = f"fieldSelector=spec.{self.size_field(version)}%21%3D{self.random.randint(1, 3)}"
        self.listed("resourceVersion=0", version)
        since = self.listed("", version)["metadata"]["resourceVersion"]
        events = begin(f"GET {self.path(version)}?watch=1&resourceVersion={since}&{selector}")
        for _ in range(5):
            self.write(self.random.choice(self.versions), self.random.choice(NAMES))
        must(f"POST {self.path(version)}", self.document(version, "last"))
        seen = []
        while (event := json.loads(events.readline()))["object"]["metadata"]["name"] != "last":
            seen.append([event["type"], event["object"]["metadata"]["name"], event["object"].get("spec")])
        events.close()
        must(f"DELETE {self.path(version)}/last")
        show(f"{self.seed} watch {version} {selector}", seen)

    def change_storage(self) -> None:
        self.storage = "v2" if self.storage == "v1" else "v1"
        show(f"{self.seed} storage", self.storage)
        self.redefine()

    def remove_old_version(self) -> None:
        """Only an object that has been written since the last change of the storage version stays readable."""
        self.change_storage()
        for _ in range(3):
            self.write(self.random.choice(self.versions), self.random.choice(NAMES))
        must(f"PATCH {DEFINITIONS}/pools.{self.group}/status", {"status": {"storedVersions": [self.storage]}})
        self.versions = [self.storage]
        self.redefine()
        for name in NAMES:
            self.ask(name, f"GET {self.path(self.storage)}/{name}")
            self.write(self.storage, name)
            self.write(self.storage, name)

    def play(self) -> None:
        self.await_definition()
        for _ in range(STEPS):
            version = self.random.choice(self.versions)
            match self.random.choice(["write"] * 14 + ["select", "select", "watch", "storage"]):
                case "write":
                    self.write(version, self.random.choice(NAMES))
                case "select":
                    self.select(version)
                case "watch":
                    self.watch(version)
                case _:
                    self.change_storage()
        self.remove_old_version()


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:] or ["1", "4"])
    for history in [History(seed) for seed in range(first, first + count)]:
        history.play()
