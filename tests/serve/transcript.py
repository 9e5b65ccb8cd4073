"""A client that prints each answer in a form that is the same on every server."""

import base64
import http.client
import json
import os
import re
import ssl
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

CONFIG = Path(os.environ["KUBECONFIG"]).read_text()
PORT = int(re.findall(r"127\.0\.0\.1:(\d+)", CONFIG)[0])
TOKEN = re.findall(r'token: "(.*?)"', CONFIG)[0]
AUTHORITY = base64.b64decode(re.findall(r"authority-data: ([\w+/=]+)", CONFIG)[0]).decode()
TRUST = ssl.create_default_context(cadata=AUTHORITY)
VARYING = {
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "UID",
    r"\d{4}-\d\d-\d\dT[\d:]{8}Z": "TIME",
    r"127\.0\.0\.1:\d+": "ADDRESS",
    r'"resourceVersion": "\d+"': '"resourceVersion": "N"',
    r"revision=\d+": "revision=N",
    # The name of the authorizer, which the configuration of a server chooses.
    r"rbac: RBAC": "RBAC",
    r"(kube-api-access-|generated-)\w{5}": r"\1SUFFIX",
}
TYPES = {"PATCH": "merge-patch+json", "APPLY": "apply-patch+yaml"}

Headers = list[tuple[str, str]]


def show(label: str, value: Any) -> None:
    line = f"{label}: {json.dumps(value, sort_keys=True)}"
    for pattern, name in VARYING.items():
        line = re.sub(pattern, name, line)
    print(line)


def begin(request: str, body: Any = None, who: Headers | None = None) -> http.client.HTTPResponse:
    """`request` is a method and a path. APPLY is a server-side apply."""
    method, path = request.split(" ")
    data = b"" if body is None else json.dumps(body).encode()
    connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=TRUST, timeout=60)
    connection.putrequest("PATCH" if method == "APPLY" else method, path)
    kind = f"application/{TYPES.get(method, 'json')}"
    usual = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind, "User-Agent": "test"}
    for name, value in [*(it for it in usual.items() if it[0] not in dict(who or [])), *(who or [])]:
        connection.putheader(name, value)
    connection.putheader("Content-Length", str(len(data)))
    connection.endheaders(data)
    return connection.getresponse()


def send(request: str, body: Any = None, who: Headers | None = None) -> tuple[int, Any, list[str]]:
    """The status, the document and the warnings."""
    answer = begin(request, body, who)
    text = answer.read()
    return answer.status, json.loads(text) if text.startswith(b"{") else {}, answer.headers.get_all("Warning", [])


def must(request: str, body: Any = None) -> Any:
    code, document, _ = send(request, body)
    assert code < 300, (request, document)
    return document


def ask(label: str, request: str, body: Any = None, who: Headers | None = None, parts: str = "") -> Any:
    """Prints a failure whole, and otherwise the parts with these paths."""
    code, document, warnings = send(request, body, who)
    if code < 300:
        shown = [pick(document, path) for path in parts.split()]
    else:
        shown = [document.get(field) for field in ["reason", "message", "details"]]
    show(label, [code, *shown, *warnings])
    return document


def pick(value: Any, path: str) -> Any:
    """`*` in the path stands for each element of a list."""
    first, _, rest = path.partition(".")
    if not first or value is None:
        return value
    return [pick(item, rest) for item in value] if first == "*" else pick(value.get(first), rest)


def until(holds: Callable[[], Any]) -> None:
    """Real servers learn of roles, webhooks and definitions a moment after they are stored."""
    deadline = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < deadline, "the server did not catch up"
        time.sleep(0.05)
