"""Prints what MutatingAdmissionPolicies and the formats of a CustomResourceDefinition make of writes."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from transcript import ask, must, send, until

CORE, ADMISSION = "/api/v1/namespaces/shop", "/apis/admissionregistration.k8s.io/v1"
MAPS, PODS, DRY = f"{CORE}/configmaps", f"{CORE}/pods", "?dryRun=All"
POLICIES, BINDINGS = f"{ADMISSION}/mutatingadmissionpolicies", f"{ADMISSION}/mutatingadmissionpolicybindings"


def named(name: str, **fields: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, **fields}


def json_patch(expression: str) -> dict[str, Any]:
    return {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}


def configuration(expression: str) -> dict[str, Any]:
    return {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}


def add(path: str, value: str) -> dict[str, Any]:
    return json_patch(f'[JSONPatch{{op: "add", path: "{path}", value: {value}}}]')


def policy(name: str, *mutations: Any, resource: str = "configmaps", **spec: Any) -> dict[str, Any]:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": [resource]}
    usual = {"matchConstraints": {"resourceRules": [rule]}, "reinvocationPolicy": "Never", "mutations": mutations}
    return named(name, spec=usual | spec)


def has_marker() -> bool:
    return "marker" in send(f"POST {CORE}/secrets{DRY}", named("probe"))[1]["metadata"].get("labels", {})


@contextmanager
def bound(*policies: Any, **binding: Any) -> Iterator[None]:
    """A real server learns of policies in order, so a further one shows when it has them all."""
    marker = policy("marker", add("/metadata/labels", '{"marker": "on"}'), resource="secrets")
    names = [it["metadata"]["name"] for it in [*policies, marker]]
    for name, manifest in zip(names, [*policies, marker], strict=True):
        must(f"POST {POLICIES}", manifest)
        must(f"POST {BINDINGS}", named(name, spec={"policyName": name} | ({} if name == "marker" else binding)))
    until(has_marker)
    yield
    for name in names:
        must(f"DELETE {BINDINGS}/{name}")
        must(f"DELETE {POLICIES}/{name}")
    until(lambda: not has_marker())


def create_map(label: str, **data: str) -> None:
    ask(label, f"POST {MAPS}{DRY}", named("new", data=data), parts="data metadata.labels")


def create_pod(label: str, parts: str) -> None:
    container = {"name": "main", "image": "app:1", "imagePullPolicy": "Never", "args": ["a"]}
    spec = {"automountServiceAccountToken": False, "containers": [container]}
    ask(label, f"POST {PODS}{DRY}", named("new", spec=spec), parts=parts)


def patches() -> None:
    escaped = '[JSONPatch{op: "add", path: "/metadata/labels", value: {}}, JSONPatch{op: "add", '
    escaped += 'path: "/metadata/labels/" + jsonpatch.escapeKey("a.io/b"), value: object.data.a}]'
    tested = '[JSONPatch{op: "test", path: "/data/a", value: "2"}, JSONPatch{op: "remove", path: "/data/a"}]'
    for label, mutations in {
        "a new key": [add("/data/b", '"2"')],
        "an escaped key": [json_patch(escaped)],
        "a test that fails": [json_patch(tested)],
        "each mutation sees the last": [add("/data/b", '"2"'), add("/data/c", 'object.data.b + "3"')],
        "a merged map": [configuration('Object{data: {"b": "2"}, metadata: Object.metadata{labels: {"c": "3"}}}')],
        "an optional field": [configuration('Object{?data: object.data.?z.optMap(z, {"b": z})}')],
        "the namespace": [add("/data/b", "namespaceObject.metadata.name + request.operation")],
        "an invalid result": [add("/data/a b", '"2"')],
        "an expression that fails": [add("/data/b", "object.data.z")],
    }.items():
        with bound(policy("one", *mutations)):
            create_map(label, a="1")


def settings() -> None:
    with bound(policy("one", add("/data/b", "object.data.z"), add("/data/c", '"3"'), failurePolicy="Ignore")):
        create_map("an ignored failure", a="1")
    condition = {"name": "wanted", "expression": "'a' in object.data"}
    variable = {"name": "twice", "expression": "object.data.a + object.data.a"}
    with bound(policy("one", add("/data/b", "variables.twice"), matchConditions=[condition], variables=[variable])):
        create_map("a condition that holds", a="1")
        create_map("one that doesn't", z="1")
    must(f"POST {MAPS}", named("settings", data={"team": "red"}))
    kind = {"apiVersion": "v1", "kind": "ConfigMap"}
    reference = {"name": "settings", "namespace": "shop", "parameterNotFoundAction": "Deny"}
    with bound(policy("one", add("/data/b", "params.data.team"), paramKind=kind), paramRef=reference):
        until(lambda: send(f"POST {MAPS}{DRY}", named("new", data={"a": "1"}))[0] == 201)
        create_map("parameters", a="1")
    with bound(policy("one", add("/data/was", 'oldObject == null ? "new" : oldObject.data.team'))):
        ask("an update", f"PATCH {MAPS}/settings{DRY}", {"data": {"team": "blue"}}, parts="data")
    copy = add("/data/copy", 'object.data.?late.orValue("none")')
    with bound(policy("one", copy, reinvocationPolicy="IfNeeded"), policy("two", add("/data/late", '"1"'))):
        create_map("a second invocation", a="1")


def pods() -> None:
    proxy = 'Object.spec.containers{name: "proxy", image: "proxy", imagePullPolicy: "Never"}'
    sidecar = "Object{spec: Object.spec{containers: [" + proxy + "]}}"
    arguments = 'Object{spec: Object.spec{containers: [Object.spec.containers{name: "main", args: ["b"]}]}}'
    with bound(policy("one", configuration(sidecar), resource="pods")):
        create_pod("a sidecar gets defaults", "spec.containers.*.name spec.containers.*.terminationMessagePolicy")
    with bound(policy("one", configuration(arguments), resource="pods")):
        create_pod("an atomic list", "spec.containers.*.args")
    with bound(policy("one", add("/spec/hostname", "object.spec.dnsPolicy.lowerAscii()"), resource="pods")):
        create_pod("a policy sees defaults", "spec.hostname")


def formats() -> None:
    types = {"int32": "integer", "float": "number", "k8s-short-name": "string", "k8s-long-name": "string"}
    fields = {name.replace("-", ""): {"type": kind, "format": name} for name, kind in types.items()}
    schema = {"openAPIV3Schema": {"type": "object", "properties": fields}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    names = {"plural": "sites", "kind": "Site"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    must("POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions", named("sites.example.com", spec=spec))
    until(lambda: send("GET /apis/example.com/v1/sites")[0] == 200)
    for field, values in {
        "int32": [2**31 - 1, 2**31],
        "float": [1e38, 1e39],
        "k8sshortname": ["3scale", "a.b", "Web"],
        "k8slongname": ["a.b", "a_b"],
    }.items():
        for value in values:
            site = named("a", apiVersion="example.com/v1", kind="Site") | {field: value}
            ask(f"{field} {value}", f"POST /apis/example.com/v1/sites{DRY}", site)


must("POST /api/v1/namespaces", named("shop"))
until(lambda: send(f"GET {CORE}/serviceaccounts/default")[0] == 200)
for part in [patches, settings, pods, formats]:
    print(f"# {part.__name__}")
    part()
