"""Controllers with classic bugs, for `sim shake`: `classic.py NAME [repaired]`.

Each function in CONTROLLERS handles one Site. It is called after each change, and again if it fails.
"""

import base64
import http.client
import json
import os
import sys
import tempfile
import time

from controller import MAPS, SITES, Refused, send

SECRETS = "/api/v1/namespaces/default/secrets"
IS_REPAIRED = "repaired" in sys.argv

memory: dict[str, str] = {}


def ask(method: str, path: str, body: dict | None = None) -> dict:
    """Returns an empty object for "not found" and "already exists"."""
    try:
        return json.load(send(method, path, body))
    except Refused as error:
        if error.args[0] == 404 or (error.args[0] == 409 and method == "POST"):
            return {}
        raise


def child(site: dict, **metadata: object) -> dict:
    owner = {"apiVersion": site["apiVersion"], "kind": "Site", "name": "blog", "uid": site["metadata"]["uid"]}
    return {"ownerReferences": [owner], **metadata}


def put(path: str, metadata: dict, data: dict) -> None:
    body = {"metadata": metadata, "data": data}
    if not ask("POST", path, body):
        ask("PUT", f"{path}/{metadata['name']}", body)


def set_status(site: dict, **status: object) -> None:
    ask("PUT", f"{SITES}/blog/status", site | {"status": status})


def set_finalizers(site: dict, *names: str) -> None:
    site["metadata"]["finalizers"] = names
    ask("PUT", f"{SITES}/blog", site)


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def two_passwords(site: dict) -> None:
    password = os.urandom(12).hex()
    ask("POST", SECRETS, {"metadata": child(site, name="server"), "data": {"password": encoded(password)}})
    if IS_REPAIRED:
        password = base64.b64decode(ask("GET", f"{SECRETS}/server")["data"]["password"]).decode()
    ask("POST", MAPS, {"metadata": child(site, name="client"), "data": {"url": f"redis://:{password}@server"}})


def password_in_memory(site: dict) -> None:
    if not (IS_REPAIRED and ask("GET", f"{SECRETS}/server")):
        password = memory.setdefault("password", os.urandom(12).hex())
        put(SECRETS, child(site, name="server"), {"password": encoded(password)})


def no_owner(site: dict) -> None:
    """Relies on `deleted`."""
    ask("POST", MAPS, {"metadata": child(site, name="page") if IS_REPAIRED else {"name": "page"}})


def late_finalizer(site: dict) -> None:
    if "deletionTimestamp" in site["metadata"]:
        ask("DELETE", f"{MAPS}/page")
        set_finalizers(site)
        return
    if not IS_REPAIRED or site["metadata"].get("finalizers"):
        ask("POST", MAPS, {"metadata": {"name": "page"}})
    set_finalizers(site, "example.com/page")


def early_release(site: dict) -> None:
    if "deletionTimestamp" in site["metadata"]:
        if not IS_REPAIRED:
            set_finalizers(site)
        ask("DELETE", f"{MAPS}/page")
        set_finalizers(site)
    else:
        set_finalizers(site, "example.com/page")
        ask("POST", MAPS, {"metadata": {"name": "page"}})


def duplicate(site: dict) -> None:
    if "status" not in site:
        found = ask("GET", f"{MAPS}?labelSelector=site=blog")["items"] if IS_REPAIRED else []
        metadata = child(site, generateName="page-", labels={"site": "blog"})
        page = found[0] if found else ask("POST", MAPS, {"metadata": metadata})
        set_status(site, page=page["metadata"]["name"])


def dangling_name(site: dict) -> None:
    name = f"page-{os.urandom(8).hex()}"
    if "status" not in site:
        set_status(site, page=name)
    elif IS_REPAIRED:
        name = site["status"]["page"]
    if not ask("GET", f"{MAPS}?labelSelector=site=blog")["items"]:
        ask("POST", MAPS, {"metadata": child(site, name=name, labels={"site": "blog"})})


def early_status(site: dict) -> None:
    generation = site["metadata"]["generation"]
    if site.get("status", {}).get("observedGeneration") != generation:
        if not IS_REPAIRED:
            set_status(site, observedGeneration=generation)
        put(MAPS, child(site, name="page"), site["spec"])
        if IS_REPAIRED:
            set_status(site, observedGeneration=generation)


def edge_triggered(site: dict) -> None:
    title = site["spec"]["title"]
    ask("POST", MAPS, {"metadata": child(site, name="page"), "data": site["spec"]})
    if IS_REPAIRED or memory.get("title", title) != title:
        put(MAPS, child(site, name="page"), site["spec"])
    memory["title"] = title


def cached_by_name(site: dict) -> None:
    key = site["metadata"]["uid" if IS_REPAIRED else "name"]
    if key not in memory:
        ask("POST", MAPS, {"metadata": child(site, name="page")})
        memory[key] = "done"


def old_uid(site: dict) -> None:
    """The ConfigMap is meant to outlive its Site."""
    data = {"site": site["metadata"]["uid"]}
    ask("POST", MAPS, {"metadata": {"name": "archive"}, "data": data})
    if IS_REPAIRED or "deleted" in memory:
        put(MAPS, {"name": "archive"}, data)


def always_fails(site: dict) -> None:
    """It has no repaired twin."""
    ask("POST", SECRETS, {"metadata": child(site, name="server")})
    ask("POST", MAPS, {"metadata": child(site, name="Not a name")})


CONTROLLERS = [
    two_passwords,
    password_in_memory,
    no_owner,
    late_finalizer,
    early_release,
    duplicate,
    dangling_name,
    early_status,
    edge_triggered,
    cached_by_name,
    old_uid,
    always_fails,
]
handle = {controller.__name__: controller for controller in CONTROLLERS}[sys.argv[1]]


def deleted() -> None:
    memory.clear()
    memory["deleted"] = "yes"
    if handle is no_owner:
        ask("DELETE", f"{MAPS}/page")


def main() -> None:
    has_existed = False
    while True:
        try:
            listed = ask("GET", SITES)
            if has_existed and not listed["items"]:
                deleted()
            has_existed = bool(listed["items"])
            for site in listed["items"]:
                handle(site)
            send("GET", f"{SITES}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}").readline()
        except OSError, http.client.HTTPException:
            time.sleep(0.1)


if __name__ == "__main__":
    # Client libraries keep certificates in such files, which a kill leaves behind.
    with tempfile.NamedTemporaryFile():
        main()
