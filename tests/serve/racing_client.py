"""A client whose writes depend on revisions, UIDs and generated names, for journals of a release.

    sim serve --paused --out DIR -- python3 racing_client.py SEED DIR/accepted.txt

Each write has its number in an annotation. The file gets the numbers of the accepted ones.
"""

import http.client
import json
import os
import random
import re
import sys
from pathlib import Path

config = Path(os.environ["KUBECONFIG"]).read_text()
link = http.client.HTTPConnection(re.search(r"://([\d.:]+)", config)[1])
token = re.search(r"token\W+([^\s\"]+)", config)[1]
dice = random.Random(int(sys.argv[1]))
CORE = "/api/v1/namespaces/default"
APPS = "/apis/apps/v1/namespaces/default"


def call(method, path, body=None):
    kind = "merge-patch+json" if method == "PATCH" else "json"
    headers = {"Authorization": f"Bearer {token}", "Content-Type": f"application/{kind}"}
    link.request(method, path, body and json.dumps(body).encode(), headers)
    return json.load(link.getresponse())


def deploy(name, container):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": name, **container}]}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template}
    call("POST", f"{APPS}/deployments", {"metadata": {"name": name}, "spec": spec})


deploy("web", {"image": "web:1", "readinessProbe": {"httpGet": {"port": 80}}})
deploy("crash", {"image": "busybox", "command": ["false"]})
call("POST", "/sim/v1/advance", {"by": "20s"})
call("POST", f"{CORE}/configmaps", {"metadata": {"name": "state"}})
call("POST", f"{CORE}/services", {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}})
cache = {}
accepted = []
for number in range(80):
    pods = [
        f"{CORE}/pods/{pod['metadata']['name']}" for pod in call("GET", f"{CORE}/pods?labelSelector=app%3Dweb")["items"]
    ]
    path = dice.choice(
        [f"{CORE}/configmaps/state", f"{CORE}/services/web", f"{APPS}/deployments/web", dice.choice(pods)]
    )
    if path not in cache or dice.random() < 0.6:
        cache[path] = call("GET", path)
    known = cache[path]["metadata"]
    mark = {"annotations": {**known.get("annotations", {}), "write": str(number)}}
    answer = call(
        *dice.choice(
            [
                ("PUT", path, {**cache[path], "metadata": {**known, **mark}}),
                ("PATCH", path, {"metadata": {**mark, "resourceVersion": known.get("resourceVersion")}}),
                ("PATCH", path, {"metadata": mark}),
            ]
        )
    )
    if answer["kind"] != "Status":
        accepted.append(number)
    if dice.random() < 0.1:
        call("DELETE", dice.choice(pods))
    if dice.random() < 0.4:
        call("POST", "/sim/v1/advance", {"by": dice.choice(["300ms", "2s", "15s"])})
Path(sys.argv[2]).write_text(" ".join(map(str, accepted)) + "\n")
