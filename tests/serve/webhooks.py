"""Serves webhooks on loopback, and prints their calls and the answers. transcripts/ has those of a real server."""

import base64
import json
import ssl
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from transcript import ask, begin, must, pick, send, show, until

CORE, HOOKS = "/api/v1/namespaces/shop", "/apis/admissionregistration.k8s.io/v1"
MAPS, DEFINITIONS = f"{CORE}/configmaps", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
V1, V2 = (f"/apis/example.com/{version}/namespaces/shop/sites" for version in ["v1", "v2"])

# Makes the response to a request. A number is an HTTP status.
Handler = Callable[[Any], Any]
handlers: dict[str, Handler] = {}
calls: list[Any] = []


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request, name = review.pop("request"), self.path[1:].split("?")[0]
        calls.append({"to": self.path, "review": review["apiVersion"], **request})
        response = handlers[name](request)
        code = response if isinstance(response, int) else 200
        body = json.dumps(review | {"response": {"uid": request["uid"], **response}}) if code == 200 else ""
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Location", "/allow")
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: Any) -> None:
        pass


def certificate(context: ssl.SSLContext, is_self_signed: bool = True) -> str:
    """Gives a server a certificate, and returns that as a caBundle."""
    with tempfile.TemporaryDirectory() as folder:
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        own = f"{make} -keyout key -out crt -subj /CN={id(context)} -addext subjectAltName=IP:127.0.0.1"
        issued = "" if is_self_signed else " -CA ca -CAkey cakey -addext basicConstraints=CA:FALSE"
        for command in [f"{make} -keyout cakey -out ca -subj /CN=ca", own + issued]:
            subprocess.run(command.split(), cwd=folder, capture_output=True, check=True)
        context.load_cert_chain(f"{folder}/crt", f"{folder}/key")
        return base64.b64encode(Path(folder, "crt").read_bytes()).decode()


TLS, OTHER = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
BUNDLE, SERVER = certificate(TLS), ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
SERVER.socket = TLS.wrap_socket(SERVER.socket, server_side=True)
SERVER.handle_error = lambda *_: None  # type: ignore[method-assign]
threading.Thread(target=SERVER.serve_forever, daemon=True).start()


def client(name: str, handler: Handler) -> dict[str, str]:
    handlers[name] = handler
    return {"url": f"https://127.0.0.1:{SERVER.server_port}/{name}", "caBundle": BUNDLE}


def hook(name: str, handler: Handler, resources: str = "configmaps", version: str = "*", **more: Any) -> Any:
    rule = {"apiGroups": ["*"], "apiVersions": [version], "operations": ["*"], "resources": resources.split()}
    usual = {"sideEffects": "None", "admissionReviewVersions": ["v1"], "rules": [rule]}
    selector = {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}
    return (
        {"name": f"{name}.example.com", "clientConfig": client(name, handler), "namespaceSelector": selector}
        | usual
        | more
    )


@contextmanager
def registered(kind: str, *webhooks: Any) -> Iterator[None]:
    """A further webhook, which denies all PodTemplates, shows when the server has seen the configuration."""
    path = f"{HOOKS}/{kind}webhookconfigurations"
    template = {"metadata": {"name": "a"}, "template": {"spec": {"containers": [{"name": "a", "image": "a:1"}]}}}
    mark = hook("mark", lambda _: {"allowed": False}, "podtemplates")
    must(f"POST {path}", {"metadata": {"name": "test"}, "webhooks": [*webhooks, mark]})
    until(lambda: send(f"POST {CORE}/podtemplates?dryRun=All", template)[0] == 400)
    calls.clear()
    yield
    must(f"DELETE {path}/test")
    until(lambda: send(f"POST {CORE}/podtemplates?dryRun=All", template)[0] == 201)


def called(label: str, parts: str) -> None:
    show(label, [[pick(call, path) for path in parts.split()] for call in calls])
    calls.clear()


def named(name: str, **fields: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, **fields}


def allow(_: Any) -> Any:
    return {"allowed": True}


def patch(*operations: Any) -> Any:
    return {
        "allowed": True,
        "patchType": "JSONPatch",
        "patch": base64.b64encode(json.dumps(operations).encode()).decode(),
    }


def add(path: str, value: Any) -> Handler:
    return lambda request: patch({"op": "add", "path": path, "value": value}) if request["object"] else allow(request)


def reviews() -> None:
    with registered("validating", hook("allow", allow, "configmaps pods/* */scale")):
        must(f"POST {MAPS}", named("a", data={"k": "1"}))
        must(f"PATCH {MAPS}/a?dryRun=All", {"data": {"k": "2"}})
        must(f"PATCH {MAPS}/a", {"data": {"k": "1"}})
        must(f"DELETE {MAPS}/a")
        for call in calls:
            show("a review", call)
        calls.clear()
        ask("an invalid object", f"POST {MAPS}", named("A"), parts="kind")
        spec = {"nodeSelector": {"a": "b"}, "containers": [{"name": "a", "image": "a:1"}]}
        template = {"metadata": {"labels": {"a": "b"}}, "spec": spec}
        deployments = "/apis/apps/v1/namespaces/shop/deployments"
        must(
            f"POST {deployments}",
            named(
                "web",
                spec={"replicas": 2, "paused": True, "selector": {"matchLabels": {"a": "b"}}, "template": template},
            ),
        )
        must(f"PATCH {deployments}/web/scale?dryRun=All", {"spec": {"replicas": 3}})
        must(f"POST {CORE}/pods", named("p", spec=spec | {"schedulingGates": [{"name": "a.b/c"}]}))
        must(f"POST {CORE}/pods/p/eviction", named("p", apiVersion="policy/v1", kind="Eviction"))
        calls[:] = [call for call in calls if call["userInfo"]["username"] == "clustersim"]
        called(
            "subresources", "operation kind resource subResource name object.kind object.spec.replicas oldObject.kind"
        )
    with registered("validating", hook("old", allow, admissionReviewVersions=["v9", "v1beta1"])):
        must(f"POST {MAPS}?dryRun=All", named("a"))
        called("an old version", "review")
    untidy = hook("allow", allow)
    untidy["clientConfig"]["url"] = untidy["clientConfig"]["url"].replace("/allow", "//other/../allow/")
    with registered("validating", untidy):
        must(f"POST {MAPS}?dryRun=All", named("a"))
        called("an untidy path", "to")


def denials() -> None:
    def slow(request: Any) -> Any:
        time.sleep(1.5)
        return allow(request)

    cause = {"reason": "FieldValueInvalid", "message": "too long", "field": "data"}
    invalid = {"code": 422, "reason": "Invalid", "message": "no", "details": {"name": "a", "causes": [cause]}}
    answers = {
        "plain": {"allowed": False},
        "forbidden": {"allowed": False, "status": {"code": 403, "reason": "Forbidden", "message": "no"}},
        "reason": {"allowed": False, "status": {"code": 200, "reason": "only a reason"}},
        "invalid": {"allowed": False, "status": invalid, "warnings": ["and a warning"]},
        "warning": {"allowed": True, "warnings": ["one", "two"]},
        "uid": {"allowed": True, "uid": "other"},
        "patch": patch({"op": "add", "path": "/data", "value": {}}),
    }
    with registered("validating", hook("judge", lambda request: answers[request["name"]])):
        for name in answers:
            ask(name, f"POST {MAPS}?dryRun=All", named(name))
    untrusted = client("allow", allow) | {"caBundle": certificate(OTHER)}
    for policy in ["Fail", "Ignore"]:
        for label, broken in [
            ("an error", hook("error", lambda _: 500)),
            ("no answer", hook("slow", slow, timeoutSeconds=1)),
            ("another authority", hook("allow", allow, clientConfig=untrusted)),
        ]:
            with registered("validating", broken | {"failurePolicy": policy}):
                code, status, _ = send(f"POST {MAPS}?dryRun=All", named("a"))
                show(f"{label}, {policy}", [code, status.get("reason"), status.get("message")])


def mutations() -> None:
    def copy(request: Any) -> Any:
        return add("/data/copy", request["object"]["data"].get("late", "none"))(request)

    def look_up(request: Any) -> Any:
        return add("/data/read", must(f"GET {CORE}")["metadata"]["name"])(request)

    first = hook("copy", copy, reinvocationPolicy="IfNeeded")
    with registered("mutating", first, hook("late", add("/data/late", "set")), hook("read", look_up)):
        owners = "data metadata.managedFields.*.fieldsV1"
        ask(
            "three webhooks",
            f"POST {MAPS}",
            {"metadata": {"generateName": "generated-"}, "data": {"k": "1"}},
            parts=owners,
        )
        called("their order", "to name object.metadata.name object.metadata.uid")
        ask(
            "an apply",
            f"APPLY {MAPS}/b?fieldManager=m",
            named("b", apiVersion="v1", kind="ConfigMap", data={"k": "1"}),
            parts=owners,
        )
        ask("an update", f"PATCH {MAPS}/b", {"data": {"k": "2", "late": None}}, parts="data")
    for label, handler in [
        ("an unknown field", add("/unknown", 1)),
        ("an invalid value", add("/metadata/labels", {"a": "-"})),
        ("another name", add("/metadata/name", "renamed")),
        ("no patch type", lambda request: {"allowed": True, "patch": add("/data", {})(request)["patch"]}),
    ]:
        with registered("mutating", hook("change", handler)):
            code, answer, _ = send(f"POST {MAPS}?dryRun=All", named("c"))
            show(label, [code, pick(answer, "metadata.name"), answer.get("unknown"), answer.get("message", "")[:110]])
    with registered("mutating", hook("change", add("/a/b", 1), failurePolicy="Ignore")):
        show("a wrong patch", send(f"POST {MAPS}", named("c"))[0])
    with registered(
        "mutating", hook("inject", add("/spec/containers/-", {"name": "proxy", "image": "redis:7"}), "pods")
    ):
        spec = {"nodeSelector": {"a": "b"}, "containers": [{"name": "a", "image": "a:1"}]}
        parts = "spec.containers.*.name spec.containers.*.imagePullPolicy spec.containers.*.volumeMounts.*.name"
        ask("a sidecar", f"POST {CORE}/pods", named("injected", spec=spec), parts=parts)
        called("what it saw", "object.spec.priority object.spec.tolerations.*.key object.spec.volumes.*.name")
    with registered("mutating", hook("label", add("/metadata/labels", {"a": "b"}), "horizontalpodautoscalers", "v1")):
        memory = {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 50}}
        target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
        scaler = {"maxReplicas": 3, "scaleTargetRef": target, "metrics": [{"type": "Resource", "resource": memory}]}
        request = "POST /apis/autoscaling/v2/namespaces/shop/horizontalpodautoscalers?dryRun=All"
        created = must(request, named("a", spec=scaler))
        show("a webhook for a poorer version", [created["metadata"]["labels"], created["spec"]["metrics"][0]])


def conversions() -> None:
    def convert(request: Any) -> Any:
        old, new = ("size", "replicas") if request["desiredAPIVersion"].endswith("v2") else ("replicas", "size")
        converted = json.loads(json.dumps(request["objects"]))
        for it in converted:
            it["apiVersion"], it["spec"] = request["desiredAPIVersion"], {new: it["spec"].get(old)}
        return {"result": {"status": "Success"}, "convertedObjects": converted}

    def version(name: str, field: str) -> Any:
        spec = {"type": "object", "required": [field], "properties": {field: {"type": "integer"}}}
        schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
        return {"name": name, "served": True, "storage": name == "v1", "schema": schema}

    def site(name: str, version: str, **spec: int) -> Any:
        return named(name, apiVersion=f"example.com/{version}", kind="Site", spec=spec)

    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": client("convert", convert)}
    spec = {
        "group": "example.com",
        "names": {"kind": "Site", "plural": "sites"},
        "scope": "Namespaced",
        "versions": [version("v1", "size"), version("v2", "replicas")],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    ask("a definition", f"POST {DEFINITIONS}", named("sites.example.com", spec=spec))
    until(lambda: send(f"GET {V2}")[0] == 200)
    parts = "apiVersion spec metadata.generation"
    ask("a stored version", f"POST {V1}", site("a", "v1", size=1), parts=parts)
    ask("another version", f"POST {V2}", site("b", "v2", replicas=2), parts=parts)
    ask("read as stored", f"GET {V1}/b", parts=parts)
    ask("read converted", f"GET {V2}/a", parts=parts)
    listed = ask("a list", f"GET {V2}", parts="items.*.apiVersion items.*.spec")
    watch = begin(f"GET {V2}?watch=true&resourceVersion={listed['metadata']['resourceVersion']}")
    ask("a patch", f"PATCH {V2}/a", {"spec": {"replicas": 3}}, parts=parts)
    show("its event", pick(json.loads(watch.readline()), "object.spec"))
    ask("a label", f"PATCH {V2}/a", {"metadata": {"labels": {"a": "b"}}}, parts=parts)
    ask("an apply", f"APPLY {V2}/a?fieldManager=m&force=true", site("a", "v2", replicas=4), parts=parts)
    ask("after them", f"GET {V1}/a", parts=parts)
    with registered("mutating", hook("default", add("/spec/size", 7), "sites", "v1")):
        ask("a required field from a webhook", f"POST {V1}", site("c", "v1"), parts=parts)
        ask("a webhook for the other version", f"POST {V2}", site("d", "v2", replicas=1), parts=parts)
        calls[:] = [call for call in calls if "operation" in call]
        called("what it saw", "kind.version requestKind.version object.apiVersion object.spec")
    with registered("mutating", hook("default", add("/spec/size", 7), "sites", "v1", matchPolicy="Exact")):
        ask("an exact match", f"POST {V2}", site("e", "v2", replicas=1), parts=parts)
    for label, handler in [
        ("a failure", lambda _: {"result": {"status": "Failure", "message": "no"}}),
        ("too few objects", lambda _: {"result": {"status": "Success"}, "convertedObjects": []}),
        ("no conversion", lambda request: {"result": {"status": "Success"}, "convertedObjects": request["objects"]}),
    ]:
        handlers["convert"] = handler
        ask(f"{label} in a read", f"GET {V2}/a")
        ask(f"{label} in a write", f"POST {V2}", site("f", "v2", replicas=1))
    ask("the stored version needs none", f"GET {V1}/a", parts=parts)
    handlers["convert"] = convert
    ask("a deletion", f"DELETE {V2}/a", parts="status")


if __name__ == "__main__":
    must("POST /api/v1/namespaces", named("shop"))
    until(lambda: send(f"GET {CORE}/serviceaccounts/default")[0] == 200)
    for part in [reviews, denials, mutations, conversions]:
        print(f"# {part.__name__}")
        part()
    # envtest's caBundle has the certificate of the server, and not that of its authority.
    BUNDLE = certificate(TLS, is_self_signed=False)
    with registered("validating", hook("allow", allow)):
        ask("a bundle without the authority", f"POST {MAPS}", named("last"))
