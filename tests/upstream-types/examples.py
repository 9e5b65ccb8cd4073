"""Creates manifests on the server of KUBECONFIG as dry runs, and prints each request with its answer.

The arguments are files and folders. Manifests also come from the YAML blocks of Markdown files.

python3 -B real_server.py FOLDER python3 -B examples.py examples.yaml | gzip -n > ../serve/defaults/RELEASE.jsonl.gz
"""

import functools
import json
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]
from refusals import print_release, send


class Loader(yaml.SafeLoader):
    """Leaves times as strings, as kubectl does."""


Loader.add_constructor("tag:yaml.org,2002:timestamp", Loader.construct_yaml_str)


def documents(file: Path) -> Iterator[Any]:
    texts = [file.read_text(errors="replace")]
    if file.suffix == ".md":
        texts = [textwrap.dedent(block) for block in re.findall(r"```ya?ml\n(.*?) *```", texts[0], re.DOTALL)]
    for text in texts:
        try:
            yield from yaml.load_all(text, Loader)
        except yaml.YAMLError:
            continue


def manifests(document: Any) -> Iterator[dict]:
    if not isinstance(document, dict):
        return
    if document.get("kind") == "List":
        for item in document.get("items") or []:
            yield from manifests(item)
    elif isinstance(document.get("metadata"), dict) and re.fullmatch(r"[\w./-]+", str(document.get("apiVersion", ""))):
        yield document


@functools.cache
def resources() -> dict[tuple[str, str], dict]:
    """The resources that store objects, by API version and kind."""
    versions = [version["groupVersion"] for group in send("GET", "/apis")[1]["groups"] for version in group["versions"]]
    found = {}
    for version in ["v1", *versions]:
        root = "/api/v1" if version == "v1" else f"/apis/{version}"
        for resource in send("GET", root)[1]["resources"]:
            if {"create", "list"} <= set(resource["verbs"]):
                found[version, resource["kind"]] = resource | {"root": root}
    return found


def record(source: str, path: str, body: dict) -> bool:
    try:
        status, answer = send("POST", path, body)
    except ConnectionError:
        print(f"the server gave no answer for {source}", file=sys.stderr)
        return False
    answer["metadata"].pop("managedFields", None)
    print(json.dumps({"source": source, "path": path, "body": body, "status": status, "answer": answer}))
    return status == 201


@functools.cache
def prepare(path: str, name: str) -> None:
    """Creates an object that admission would miss. Such a line has no answer to compare."""
    body: dict = {"metadata": {"name": name}} | ({"value": 1} if path.endswith("priorityclasses") else {})
    send("POST", path, body)
    print(json.dumps({"path": path, "body": body}))


def create(source: str, manifest: dict) -> bool:
    """Returns whether the server has accepted the manifest."""
    resource = resources().get((manifest["apiVersion"], str(manifest.get("kind"))))
    namespace = str(manifest["metadata"].get("namespace") or "default")
    if resource is None or not re.fullmatch(r"[a-z0-9-]+", namespace):
        return False
    path = resource["root"]
    if resource["namespaced"]:
        prepare("/api/v1/namespaces", namespace)
        path += f"/namespaces/{namespace}"
    if manifest["kind"] == "Pod" and isinstance(spec := manifest.get("spec"), dict):
        prepare(f"{path}/serviceaccounts", spec.get("serviceAccountName", "default"))
        if "priorityClassName" in spec:
            prepare("/apis/scheduling.k8s.io/v1/priorityclasses", spec["priorityClassName"])
    return record(source, f"{path}/{resource['name']}?dryRun=All&fieldValidation=Strict", manifest)


def without_each_field(value: Any, path: str, seen: set[str]) -> Iterator[Any]:
    """Yields copies that lack one field, to show its default. Each path is left out only once."""
    if isinstance(value, list):
        for number, item in enumerate(value):
            for changed in without_each_field(item, path, seen):
                yield [*value[:number], changed, *value[number + 1 :]]
    elif isinstance(value, dict):
        for key in value:
            if key == "metadata" or ("." not in path and key in ("apiVersion", "kind", "status")):
                continue
            if f"{path}.{key}" not in seen:
                seen.add(f"{path}.{key}")
                yield {name: field for name, field in value.items() if name != key}
            for changed in without_each_field(value[key], f"{path}.{key}", seen):
                yield value | {key: changed}


def main(paths: list[Path]) -> None:
    print_release()
    seen: set[str] = set()
    for path in paths:
        for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
            if file.suffix in (".yaml", ".yml", ".json", ".md") and file.is_file():
                for document in documents(file):
                    for manifest in manifests(document):
                        source = str(file.relative_to(path.parent))
                        if create(source, manifest):
                            for changed in without_each_field(manifest, manifest["kind"], seen):
                                create(f"{source}, without a field", changed)


if __name__ == "__main__":
    main([Path(argument) for argument in sys.argv[1:]])
