#!/usr/bin/env python3
"""Prints src/api/fields/table.txt.

    python3 -B tests/upstream-types/generate.py FOLDER... > src/api/fields/table.txt

Each FOLDER has the programs of one release, as `.ci/judges RELEASE etcd kube-apiserver` prints it.
The script starts each server on loopback and reads its OpenAPI documents. These lack the protobuf
numbers and don't say which zero values Go omits, so that comes from the program's file.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from go_types import Program
from real_server import Server, real_server, span

Schema = dict[str, Any]

HEADER = "# The types of the Kubernetes API. tests/upstream-types writes this file, and table.rs explains it."

# Types that JSON does not show as a struct.
LEAVES = {
    "FieldsV1",
    "IntOrString",
    "JSON",
    "JSONSchemaPropsOrArray",
    "JSONSchemaPropsOrBool",
    "JSONSchemaPropsOrStringArray",
    "MicroTime",
    "Quantity",
    "RawExtension",
    "Time",
}
# Kinds that clients only receive. The same holds for lists.
ANSWERS = {"APIGroup", "APIVersions", "WatchEvent"}


def served_schemas(server: Server) -> dict[str, Schema]:
    """The schemas of all OpenAPI documents of a new API server."""
    schemas = {}
    for path in json.loads(server.get("openapi/v3"))["paths"]:
        schemas.update(json.loads(server.get(f"openapi/v3/{path}")).get("components", {}).get("schemas", {}))
    return schemas


def short(name: str) -> str:
    """`io.k8s.api.apps.v1.Deployment` becomes `apps.v1.Deployment`."""
    return ".".join(name.split(".")[-3:])


def reference(schema: Schema) -> str:
    return schema.get("allOf", [schema])[0].get("$ref", "").rsplit("/", 1)[-1]


class Table:
    """The types of one release. Each has its head, and then its fields."""

    def __init__(self, schemas: dict[str, Schema], program: Program) -> None:
        self.schemas, self.program = schemas, program
        self.lines: dict[str, list[str]] = {}
        for name, schema in schemas.items():
            kind = name.rsplit(".", 1)[-1]
            if "x-kubernetes-group-version-kind" in schema and kind not in ANSWERS and not kind.endswith("List"):
                self.add(name)

    def add(self, name: str) -> None:
        if short(name) in self.lines:
            return
        self.lines[short(name)] = []
        schema, (*package, kind) = self.schemas[name], name.split(".")
        head = [short(name)]
        versions = schema.get("x-kubernetes-group-version-kind", [])
        if versions and ".meta." not in name:
            (version,) = versions
            head.append("of=" + f"{version['group']}/{version['version']}".lstrip("/"))
        if schema.get("x-kubernetes-map-type") == "atomic":
            head.append("atomic")
        in_go = dict(self.go_fields(self.program.structs["/".join(["k8s.io", *package[2:]]), kind], []))
        properties = schema.get("properties", {})
        assert set(in_go) == set(properties), name
        first = ["apiVersion", "kind"] if versions else []
        fields = [
            ";".join([f"{key}:{self.shape(properties[key])}", *in_go[key], *self.marks(schema, key)])
            for key in first + sorted(set(properties) - set(first))
        ]
        self.lines[short(name)] = [";".join(head), *fields]

    def go_fields(self, address: int, outer: list[str] | None) -> Iterator[tuple[str, list[str]]]:
        """The marks of each field that Go decides. `outer` has the numbers of embedded structs."""
        for field in self.program.fields(address):
            name, *options = field.tags["json"]
            number = field.tags.get("protobuf", [])[1:2]
            numbers = outer + number if number and outer is not None else None
            if not name:
                yield from self.go_fields(field.type, numbers)
                continue
            marks = ["n=" + ".".join(numbers)] if numbers else []
            marks += ["pointer"] * field.is_pointer + ["kept"] * ("omitempty" not in options)
            yield name, marks

    def shape(self, schema: Schema) -> str:
        if name := reference(schema):
            if name.rsplit(".", 1)[-1] in LEAVES:
                return name.rsplit(".", 1)[-1]
            self.add(name)
            return short(name)
        if schema["type"] == "array":
            return f"[{self.shape(schema['items'])}]"
        if schema["type"] == "object":
            return f"{{{self.shape(schema['additionalProperties'])}}}"
        return schema.get("format") or {"boolean": "bool", "string": "string"}[schema["type"]]

    @staticmethod
    def marks(parent: Schema, key: str) -> Iterator[str]:
        schema = parent["properties"][key]
        if key in parent.get("required", []):
            yield "required"
        if "default" in schema:
            yield "default=" + json.dumps(schema["default"])
        if schema.get("x-kubernetes-list-type") == "set":
            yield "set"
        if "x-kubernetes-list-map-keys" in schema:
            yield "keys=" + ",".join(schema["x-kubernetes-list-map-keys"])
        elif "x-kubernetes-list-type" not in schema and "merge" in schema.get("x-kubernetes-patch-strategy", ""):
            # Without a list type, server-side apply follows the patch strategy.
            merge_key = schema.get("x-kubernetes-patch-merge-key")
            yield f"keys={merge_key}" if merge_key else "set"
        for mark, extension in [("map", "map-type"), ("patch", "patch-strategy"), ("by", "patch-merge-key")]:
            if f"x-kubernetes-{extension}" in schema:
                yield f"{mark}={schema[f'x-kubernetes-{extension}']}"
        if values := schema.get("items", schema.get("additionalProperties", schema)).get("enum"):
            yield "enum=" + ",".join(values)


def field_order(text: str, head: str) -> tuple[bool, str]:
    """A kind begins with `apiVersion` and `kind`."""
    name = text.split(":")[0]
    is_first = name in ("apiVersion", "kind") and (
        ";of=" in head or head in ("meta.v1.Status", "meta.v1.DeleteOptions")
    )
    return not is_first, name


def merged_line(by_release: dict[int, list[str]], releases: list[int]) -> str:
    """One line for all releases. A field whose marks have changed appears once for each form."""
    (head,) = {line[0] for line in by_release.values()}
    minors: dict[str, list[int]] = {}
    for minor, line in by_release.items():
        for field in line[1:]:
            minors.setdefault(field, []).append(minor)
    fields = sorted(minors, key=lambda field: field_order(field, head))
    own = list(by_release)
    marked = [";".join([field, *span(minors[field], own)]) for field in fields]
    return "  ".join([";".join([head, *span(own, releases)]), *marked])


def main(folders: list[Path]) -> None:
    tables = {}
    for programs in folders:
        with real_server(programs) as server:
            tables[server.minor()] = Table(served_schemas(server), Program(programs / "kube-apiserver")).lines
    releases = sorted(tables)
    print(HEADER)
    for name in sorted({name for table in tables.values() for name in table}):
        print(merged_line({minor: tables[minor][name] for minor in releases if name in tables[minor]}, releases))


if __name__ == "__main__":
    main([Path(argument).resolve() for argument in sys.argv[1:]])
