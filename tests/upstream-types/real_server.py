#!/usr/bin/env python3
"""Runs a command against a new kube-apiserver on loopback, as `sim serve -- COMMAND` does against the simulated one.

python3 -B tests/upstream-types/real_server.py "$(.ci/judges 1.37)" COMMAND...
"""

import base64
import json
import os
import secrets
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

CONTROLLERS = "clusterrole-aggregation-controller,serviceaccount-controller,serviceaccount-token-controller"


@dataclass
class Server:
    folder: Path
    port: int
    token: str
    pids: dict[str, int] = field(default_factory=dict)

    def get(self, path: str) -> bytes:
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}/{path}")
        request.add_header("Authorization", f"Bearer {self.token}")
        trust = ssl.create_default_context(cafile=self.folder / "apiserver.crt")
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)
        return urllib.request.build_opener(*handlers).open(request, timeout=60).read()

    def minor(self) -> int:
        return int(json.loads(self.get("version"))["minor"])

    def write_kubeconfig(self) -> None:
        authority = base64.b64encode((self.folder / "apiserver.crt").read_bytes()).decode()
        (self.folder / "kubeconfig").write_text(f"""\
current-context: real
contexts: [{{name: real, context: {{cluster: real, user: real}}}}]
clusters: [{{name: real, cluster: {{server: "https://127.0.0.1:{self.port}", certificate-authority-data: {authority}}}}}]
users: [{{name: real, user: {{token: "{self.token}"}}}}]
""")


def span(minors: list[int], releases: list[int]) -> list[str]:
    """The marks `since` and `until` of an entry that only some of the releases have."""
    assert minors == list(range(minors[0], minors[-1] + 1)), f"an entry of {minors} has come back"
    marks = []
    if minors[0] > releases[0]:
        marks.append(f"since={minors[0]}")
    if minors[-1] < releases[-1]:
        marks.append(f"until={minors[-1]}")
    return marks


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


@contextmanager
def real_server(programs: Path, controllers: str = "", flags: Sequence[str] = ()) -> Iterator[Server]:
    """Starts etcd, kube-apiserver with further flags, and these controllers.

    The user and the issuer are those of `sim serve`.
    """
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))

        def start(name: str, *arguments: str) -> None:
            process = subprocess.Popen([programs / name, *arguments], cwd=folder, stdout=log, stderr=log)
            stack.callback(process.wait)
            stack.callback(process.kill)
            server.pids[name] = process.pid

        log = stack.enter_context(open(folder / "log", "w"))
        server = Server(folder, free_port(), secrets.token_hex())
        etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        (folder / "tokens").write_text(f"{server.token},clustersim,,system:masters\n")
        subprocess.run(["openssl", "genrsa", "-out", folder / "key", "2048"], check=True, stderr=log)
        start("etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}")
        start(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            f"--secure-port={server.port}",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--allow-privileged",
            "--cert-dir=.",
            "--token-auth-file=tokens",
            "--authorization-mode=RBAC",
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
            "--service-account-key-file=key",
            "--service-account-signing-key-file=key",
            "--service-cluster-ip-range=10.96.0.0/16",
            *flags,
        )
        for _ in range(180):
            try:
                server.get("readyz")
                break
            except OSError:
                time.sleep(1)
        else:
            sys.exit("the API server did not start:\n" + (folder / "log").read_text()[-4000:])
        server.write_kubeconfig()
        if controllers:
            start(
                "kube-controller-manager",
                "--kubeconfig=kubeconfig",
                f"--controllers={controllers}",
                "--leader-elect=false",
                "--secure-port=0",
                "--root-ca-file=apiserver.crt",
                "--service-account-private-key-file=key",
            )
        yield server


if __name__ == "__main__":
    # An exception stops the servers, and the default action of the signal would not.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with real_server(Path(sys.argv[1]).resolve(), CONTROLLERS) as real:
        variables = os.environ | {"KUBECONFIG": str(real.folder / "kubeconfig")}
        sys.exit(subprocess.run(sys.argv[2:], env=variables, check=False).returncode)
