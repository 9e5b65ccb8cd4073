"""Prints the answers about roles, tokens, reviews and certificate requests. transcripts/ has those of a real server."""

import base64
import json
import subprocess
from typing import Any

from transcript import AUTHORITY, Headers, ask, must, send, show, until

CORE, RBAC = "/api/v1/namespaces/shop", "/apis/rbac.authorization.k8s.io/v1"
ROLES, BINDINGS = f"{RBAC}/namespaces/shop/roles", f"{RBAC}/namespaces/shop/rolebindings"
ACCESS, IDENTITY = "/apis/authorization.k8s.io/v1", "/apis/authentication.k8s.io/v1"
WHOAMI = f"POST {IDENTITY}/selfsubjectreviews"
SIGNING = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
GROUP = "rbac.authorization.k8s.io"


def named(name: str, **fields: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, **fields}


def rule(verbs: str, resources: str, group: str = "", names: str = "") -> dict[str, Any]:
    return {
        "verbs": verbs.split(),
        "resources": resources.split(),
        "apiGroups": [group],
        "resourceNames": names.split(),
    }


def binding(name: str, role: str, subject: str) -> dict[str, Any]:
    (role_kind, role), (kind, member) = role.split("/"), subject.split("/")
    return named(name, roleRef={"kind": role_kind, "name": role}, subjects=[{"kind": kind, "name": member}])


def user(name: str, *groups: str) -> Headers:
    return [("Impersonate-User", name), *(("Impersonate-Group", group) for group in groups)]


def bearer(token: str) -> Headers:
    return [("Authorization", f"Bearer {token}")]


def may(who: Headers, verb: str, resource: str, group: str = "") -> bool:
    spec = {"resourceAttributes": {"verb": verb, "resource": resource, "group": group, "namespace": "shop"}}
    return send(f"POST {ACCESS}/selfsubjectaccessreviews", {"spec": spec}, who)[1]["status"]["allowed"]


def settle() -> None:
    """Returns when the server knows all roles and bindings so far."""
    role = must(f"POST {RBAC}/clusterroles", {"metadata": {"generateName": "m-"}, "rules": [rule("get", "marks")]})
    name = role["metadata"]["name"]
    must(f"POST {BINDINGS}", binding(name, f"ClusterRole/{name}", f"User/{name}"))
    until(lambda: may(user(name), "get", "marks"))


def grant(name: str, *rules: dict[str, Any], everywhere: bool = False) -> Headers:
    """A new user with these rules."""
    roles, bindings = (f"{RBAC}/clusterroles", f"{RBAC}/clusterrolebindings") if everywhere else (ROLES, BINDINGS)
    must(f"POST {roles}", named(name, rules=rules))
    must(f"POST {bindings}", binding(name, f"{'Cluster' * everywhere}Role/{name}", f"User/{name}"))
    settle()
    return user(name)


def claims(token: str) -> Any:
    found = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    return {name: value - found["iat"] if isinstance(value, int) else value for name, value in found.items()}


def requests() -> None:
    jane = grant("jane", rule("get list", "pods pods/log"), rule("get list watch patch", "configmaps", names="one"))
    for request in [
        f"GET {CORE}/pods",
        f"GET {CORE}/pods?watch=true",
        f"GET {CORE}/pods/none",
        f"GET {CORE}/pods/none/log",
        f"GET {CORE}/pods/none/status",
        f"POST {CORE}/pods/none/exec",
        f"POST {CORE}/pods/none/eviction",
        f"DELETE {CORE}/pods",
        f"DELETE {CORE}/pods/none",
        f"PUT {CORE}/pods/none",
        f"POST {CORE}/secrets",
        f"GET {CORE}/configmaps/one",
        f"GET {CORE}/configmaps/two",
        f"GET {CORE}/configmaps",
        f"GET {CORE}/configmaps?fieldSelector=metadata.name%3Done",
        f"GET {CORE}/configmaps?fieldSelector=metadata.name%3Dtwo",
        f"GET {CORE}/configmaps?fieldSelector=metadata.name!%3Done",
        f"GET {CORE}",
        "GET /api/v1/watch/namespaces/shop/pods",
        "GET /api/v1/pods",
        "GET /api/v1/namespaces/default/pods",
        "DELETE /api/v1/nodes/none",
        "GET /apis/apps/v1/namespaces/shop/deployments/web/scale",
        "GET /apis/none.example.com/v1/things",
        "GET /apis/apps/v1",
        "GET /version",
        "GET /healthz",
        "GET /openapi/v3",
        "GET /metrics",
        "POST /version",
        "GET /",
        "GET /openid/v1/jwks",
    ]:
        ask(request, request, who=jane)
    joe = grant("joe", rule("patch update", "configmaps endpoints"), rule("get", "*/scale", "*"))
    config = {"apiVersion": "v1", "kind": "ConfigMap"}
    ask("apply of an old object", f"APPLY {CORE}/configmaps/one?fieldManager=a", named("one", **config), joe)
    ask("apply of a new object", f"APPLY {CORE}/configmaps/new?fieldManager=a", named("new", **config), joe)
    ask(
        "put of a new object",
        f"PUT {RBAC}/namespaces/shop/roles/new",
        named("new"),
        grant("put", rule("update", "*", "*")),
    )
    ask("any scale", "GET /apis/apps/v1/namespaces/shop/deployments/web/scale", who=joe)
    must(f"POST {BINDINGS}", binding("lost", "Role/absent", "User/lost"))
    must(f"POST {BINDINGS}", binding("team", "ClusterRole/view", "Group/team"))
    settle()
    ask("a missing role", f"GET {CORE}/pods", who=user("lost"))
    ask("a group", f"GET {CORE}/pods", who=user("x", "team"))
    ask("the own namespace", f"GET {CORE}", who=user("x", "team"))
    ask("view has no secrets", f"GET {CORE}/secrets", who=user("x", "team"))


def aggregation() -> None:
    def rules(role: str) -> Any:
        return must(f"GET {RBAC}/clusterroles/{role}").get("rules") or []

    labels = {f"{GROUP}/aggregate-to-view": "true"}
    must(f"POST {RBAC}/clusterroles", {"metadata": {"name": "a", "labels": labels}, "rules": [rule("get", "sites")]})
    until(lambda: "sites" in str(rules("admin")))
    for role in ["view", "edit", "admin"]:
        show(role, [f"{it['verbs'][0]} {it['resources'][0]}" for it in rules(role)])
    selectors = {"clusterRoleSelectors": [{"matchLabels": {"part": "all"}}]}
    must(f"POST {RBAC}/clusterroles", named("all", aggregationRule=selectors, rules=[rule("get", "stale")]))
    must(
        f"POST {RBAC}/clusterroles", {"metadata": {"name": "b", "labels": {"part": "all"}}, "rules": [rule("get", "b")]}
    )
    until(lambda: [it["resources"] for it in rules("all")] == [["b"]])
    must(f"DELETE {RBAC}/clusterroles/b")
    until(lambda: not rules("all"))


def escalation() -> None:
    manages = rule("create patch update get", "roles rolebindings", GROUP)
    ann = grant("ann", manages, rule("get list", "pods"), rule("get", "secrets", names="one"))
    wide = [rule("get delete list watch", "pods secrets"), rule("*", "deployments", "apps", "a b")]
    ask("a role within her rights", f"POST {ROLES}", named("narrow", rules=[rule("get", "pods")]), ann)
    ask("a wider role", f"POST {ROLES}", named("wide", rules=wide), ann)
    ask("a role for all names", f"POST {ROLES}", named("all", rules=[rule("get", "secrets")]), ann)
    ask("a wider patch", f"PATCH {ROLES}/narrow", {"rules": [rule("*", "pods")]}, ann)
    ask("a label on a wider role", f"PATCH {ROLES}/joe", {"metadata": {"labels": {"a": "b"}}}, ann)
    ask("a finalizer on a wider role", f"PATCH {ROLES}/joe", {"metadata": {"finalizers": ["a.b/c"]}}, ann)
    applied = named("applied", apiVersion=f"{GROUP}/v1", kind="Role", rules=[rule("delete", "pods")])
    ask("a wider apply", f"APPLY {ROLES}/applied?fieldManager=a", applied, ann)
    ask("a binding within her rights", f"POST {BINDINGS}", binding("b1", "Role/narrow", "User/x"), ann)
    ask("a wider binding", f"POST {BINDINGS}", binding("b2", "ClusterRole/cluster-admin", "User/ann"), ann)
    ask("a binding of a missing role", f"POST {BINDINGS}", binding("b3", "Role/absent", "User/ann"), ann)
    ask("a further subject", f"PATCH {BINDINGS}/joe", {"subjects": [{"kind": "User", "name": "ann"}]}, ann)
    bob = grant("bob", manages, rule("bind", "clusterroles", GROUP, "view"), rule("escalate", "roles", GROUP))
    ask("escalate", f"POST {ROLES}", named("wide", rules=wide), bob)
    ask("bind", f"POST {BINDINGS}", binding("b4", "ClusterRole/view", "User/x"), bob)
    ask("bind another", f"POST {BINDINGS}", binding("b5", "Role/narrow", "User/x"), bob)
    cy = grant("cy", rule("create", "clusterroles", GROUP), everywhere=True)
    selectors = {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}
    ask("an aggregation rule", f"POST {RBAC}/clusterroles", named("c1", aggregationRule=selectors), cy)
    urls = [{"verbs": ["get"], "nonResourceURLs": ["/api/v1", "/metrics"]}]
    ask("other URLs", f"POST {RBAC}/clusterroles", named("c2", rules=urls), cy)


def impersonation() -> None:
    def who(label: str, headers: Headers) -> None:
        ask(label, WHOAMI, {}, headers, "status")

    who("the administrator", [])
    who("a user", [*user("u", "a", "b"), ("Impersonate-Uid", "1"), ("Impersonate-Extra-Example.com%2fKey", "v")])
    who("an account", user("system:serviceaccount:shop:absent"))
    who("an account with groups", user("system:serviceaccount:shop:absent", "a"))
    who("nobody", user("system:anonymous"))
    show("only a group", send(WHOAMI, {}, [("Impersonate-Group", "a")])[0])
    must(f"POST {RBAC}/clusterroles", named("proxy", rules=[rule("impersonate", "users groups", names="jane team")]))
    subjects = [{"kind": "ServiceAccount", "name": "robot", "namespace": "shop"}]
    must(f"POST {RBAC}/clusterrolebindings", binding("proxy", "ClusterRole/proxy", "User/x") | {"subjects": subjects})
    settle()
    robot = bearer(must(f"POST {CORE}/serviceaccounts/robot/token", {})["status"]["token"])
    who("an allowed user", robot + user("jane", "team"))
    who("another user", robot + user("joe"))
    who("another group", robot + user("jane", "system:masters"))
    who("another account", robot + user("system:serviceaccount:shop:default"))
    who("a uid", [*robot, *user("jane"), ("Impersonate-Uid", "1")])
    who("an extra", [*robot, *user("jane"), ("Impersonate-Extra-Scopes", "all")])


def reviews() -> None:
    def review(label: str, kind: str, spec: Any, who: Headers | None = None) -> None:
        ask(label, f"POST {ACCESS}/{kind}", {"spec": spec}, who, "status")

    pods = {"resourceAttributes": {"verb": "list", "resource": "pods", "namespace": "shop"}}
    review("the administrator may", "selfsubjectaccessreviews", pods)
    review("jane may", "selfsubjectaccessreviews", pods, user("jane"))
    review("joe may not", "selfsubjectaccessreviews", pods, user("joe"))
    review("a missing role", "subjectaccessreviews", pods | {"user": "lost"})
    review("a group may", "subjectaccessreviews", pods | {"groups": ["team"]})
    proxy = {"resourceAttributes": {"verb": "impersonate", "resource": "users", "name": "jane"}}
    review("an account may", "subjectaccessreviews", proxy | {"user": "system:serviceaccount:shop:robot"})
    review("a path", "subjectaccessreviews", {"nonResourceAttributes": {"verb": "get", "path": "/apis/x"}, "user": "x"})
    review("about others", "subjectaccessreviews", pods | {"user": "joe"}, user("jane"))
    review("local", "namespaces/shop/localsubjectaccessreviews", pods | {"user": "jane"})
    review("local elsewhere", "namespaces/default/localsubjectaccessreviews", pods | {"user": "jane"})
    for name in ["jane", "lost"]:
        answer = send(f"POST {ACCESS}/selfsubjectrulesreviews", {"spec": {"namespace": "shop"}}, user(name))[1][
            "status"
        ]
        for field in ["resourceRules", "nonResourceRules"]:
            answer[field].sort(key=lambda it: json.dumps(it, sort_keys=True))
        show(f"rules of {name}", answer)
    table = [("Accept", "application/json;as=Table;v=v1;g=meta.k8s.io")]
    show("a table", send(f"POST {ACCESS}/selfsubjectaccessreviews", {"spec": pods}, table)[0])


def tokens() -> None:
    def issue(account: str, **spec: Any) -> str:
        return must(f"POST {CORE}/serviceaccounts/{account}/token", {"spec": spec})["status"]["token"]

    def review(label: str, token: str, **spec: Any) -> None:
        ask(label, f"POST {IDENTITY}/tokenreviews", {"spec": {"token": token, **spec}}, parts="status")

    def bound(kind: str, name: str, **more: str) -> dict[str, Any]:
        return {"boundObjectRef": {"apiVersion": "v1", "kind": kind, "name": name, **more}}

    must(f"POST {BINDINGS}", binding("robot", "Role/jane", "ServiceAccount/robot"))
    settle()
    token, foreign = issue("robot"), issue("robot", audiences=["vault"])
    show("claims", claims(token))
    ask("a token's rights", f"GET {CORE}/pods", who=bearer(token))
    ask("beyond them", f"GET {CORE}/secrets", who=bearer(token))
    ask("a token's user", WHOAMI, {}, bearer(token), "status")
    ask("the issuer", "GET /.well-known/openid-configuration", None, bearer(token), "issuer response_types_supported")
    ask("its keys", "GET /openid/v1/jwks", None, bearer(token), "keys.*.use")
    ask("another audience", f"GET {CORE}/pods", who=bearer(foreign))
    ask("another's signature", f"GET {CORE}/pods", who=bearer(f"{token.rsplit('.', 1)[0]}.{foreign.split('.')[2]}"))
    review("a review", token)
    review("a review of nonsense", "nonsense")
    review("a review for the audience", foreign, audiences=["other", "vault"])
    review("a review for the server", foreign)
    spec = {"serviceAccountName": "robot", "nodeSelector": {"a": "b"}, "containers": [{"name": "a", "image": "nginx"}]}
    ask(
        "a pod's volume",
        f"POST {CORE}/pods",
        named("p", spec=spec),
        parts="spec.volumes spec.containers.*.volumeMounts",
    )
    without = spec | {"automountServiceAccountToken": False}
    ask("a pod without it", f"POST {CORE}/pods", named("q", spec=without), parts="spec.volumes")
    must(f"POST {CORE}/serviceaccounts", named("quiet", automountServiceAccountToken=False))
    quiet = spec | {"serviceAccountName": "quiet"}
    ask("an account without it", f"POST {CORE}/pods", named("r", spec=quiet), parts="spec.volumes")
    quiet["automountServiceAccountToken"] = True
    ask("the pod decides", f"POST {CORE}/pods", named("s", spec=quiet), parts="spec.volumes.*.name")
    of_pod, of_gone = issue("robot", **bound("Pod", "p")), issue("robot", **bound("Pod", "q"))
    review("a pod's token", of_pod)
    must(f"DELETE {CORE}/pods/q")
    until(
        lambda: (
            not send(f"POST {IDENTITY}/tokenreviews", {"spec": {"token": of_gone}})[1]["status"].get("authenticated")
        )
    )
    ask("the token of a deleted pod", f"GET {CORE}/pods", who=bearer(of_gone))
    for label, wrong in [
        ("a missing pod", bound("Pod", "none")),
        ("another's pod", bound("Pod", "r")),
        ("another uid", bound("Pod", "p", uid="1")),
        ("another kind", bound("ConfigMap", "one")),
    ]:
        ask(label, f"POST {CORE}/serviceaccounts/robot/token", {"spec": wrong})

    must(f"POST {CORE}/serviceaccounts", named("old"))
    meta = {"name": "old", "annotations": {"kubernetes.io/service-account.name": "old"}}
    must(f"POST {CORE}/secrets", {"metadata": meta, "type": "kubernetes.io/service-account-token"})
    until(lambda: "data" in must(f"GET {CORE}/secrets/old"))
    secret = ask("a token Secret", f"GET {CORE}/secrets/old", parts="metadata.annotations data.namespace")
    lasting, authority = (base64.b64decode(secret["data"][key]).decode() for key in ["token", "ca.crt"])
    show("its contents", [claims(lasting), authority == AUTHORITY])
    ask("its user", WHOAMI, {}, bearer(lasting), "status")
    unused = issue("old")
    must(f"DELETE {CORE}/serviceaccounts/old")
    until(lambda: send(f"GET {CORE}/secrets/old")[0] == 404)
    must(f"POST {CORE}/serviceaccounts", named("old"))
    ask("the token of an earlier account", WHOAMI, {}, bearer(unused))


def certificates() -> None:
    make = "openssl req -new -newkey ed25519 -nodes -keyout /dev/null -subj /CN=a"
    request = base64.b64encode(subprocess.run(make.split(), capture_output=True, check=True).stdout).decode()
    spec = {"request": request, "signerName": "example.com/own", "usages": ["client auth"], "username": "other"}
    requests = "certificatesigningrequests"
    eve = grant(
        "eve", rule("*", f"{requests} {requests}/approval {requests}/status", "certificates.k8s.io"), everywhere=True
    )
    ask("a request", f"POST {SIGNING}", named("a", spec=spec), eve, "spec.username spec.groups status")
    approved = {"status": {"conditions": [{"type": "Approved", "status": "True", "reason": "Test"}]}}
    ask("an approval without the signer", f"PATCH {SIGNING}/a/approval", approved, eve)
    ask("an approval through the status", f"PATCH {SIGNING}/a/status", approved)
    ask("an approval", f"PATCH {SIGNING}/a/approval", approved, parts="status")
    ask("reading it", f"GET {SIGNING}/a/approval", parts="kind status.conditions.*.type")
    ask("taking it back", f"PATCH {SIGNING}/a/approval", {"status": {"conditions": []}})
    signed = {"status": {"certificate": base64.b64encode(AUTHORITY.encode()).decode()}}
    ask("a certificate without the signer", f"PATCH {SIGNING}/a/status", signed, eve)
    ask("a certificate", f"PATCH {SIGNING}/a/status", signed, parts="status.conditions.*.type")
    failed = must(f"GET {SIGNING}/a/approval")
    failed["metadata"]["annotations"] = {"a": "b"}
    failed["status"]["conditions"].append({"type": "Failed", "status": "True"})
    ask("a replace", f"PUT {SIGNING}/a/approval", failed, parts="metadata.annotations status.conditions.*.type")
    ask("another spec", f"PATCH {SIGNING}/a", {"spec": {"username": "other"}}, parts="spec.username")


must("POST /api/v1/namespaces", named("shop"))
must(f"POST {CORE}/configmaps", named("one"))
must(f"POST {CORE}/serviceaccounts", named("robot"))
until(lambda: must(f"GET {RBAC}/clusterroles/admin").get("rules"))
for part in [requests, aggregation, escalation, impersonation, reviews, tokens, certificates]:
    print(f"# {part.__name__}")
    part()
