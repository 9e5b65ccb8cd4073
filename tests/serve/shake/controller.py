"""A controller without dependencies, for `sim shake`. Each Site gets two ConfigMaps and a status.

An argument plants the bug that the fault of that name reveals. Without one, the controller is correct.
"""

import http.client
import json
import os
import queue
import re
import socket
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

BUGS = sys.argv[1:]
CONFIG = dict(re.findall(r'(server|token): (?:https://|")([^"\n]+)', Path(os.environ["KUBECONFIG"]).read_text()))
SITES = "/apis/example.com/v1/namespaces/default/sites"
MAPS = "/api/v1/namespaces/default/configmaps"
FAULT_OF_STATUS = {429: "tooManyRequests", 500: "internalError"}

work: queue.Queue[dict] = queue.Queue()
seen_owners: set[str] = set()
abandoned: set[str] = set()
known_sites: dict[str, dict] = {}


class Refused(OSError):
    """The first argument is the status."""


def send(method: str, path: str, body: dict | None = None) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(CONFIG["server"])
    headers = {"Authorization": f"Bearer {CONFIG['token']}", "Content-Type": "application/json"}
    connection.request(method, path, json.dumps(body) if body else None, headers)
    response = connection.getresponse()
    if response.status >= 400:
        raise Refused(response.status)
    return response


def ask(method: str, path: str, body: dict | None = None) -> dict:
    try:
        return json.load(send(method, path, body))
    except ConnectionError:
        if "lostAnswer" in BUGS:
            return json.load(send(method, path, body))  # The first attempt may have succeeded.
        raise


def follow(path: str, handle: Callable[[dict], None], handle_loss: Callable[[], None]) -> None:
    """`handle_loss` is called whenever an object may have been deleted."""
    is_first = True
    was_cut = False
    while True:
        try:
            listed = ask("GET", path + ("?resourceVersion=0" if is_first else ""))
            for item in listed["items"]:
                seems_done = "kill" in BUGS and is_first and "finalizers" in item["metadata"]
                if not seems_done and not ("cutWatch" in BUGS and was_cut):
                    handle(item)
            handle_loss()
            is_first = False
            was_cut = True
            for line in send("GET", f"{path}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}"):
                event = json.loads(line)
                if event["type"] != "ERROR":
                    handle(event["object"])
                    if event["type"] == "DELETED":
                        handle_loss()
                elif "expiredWatch" in BUGS:
                    return
                else:
                    was_cut = False
        except OSError:
            was_cut = False
            time.sleep(0.2)


def reconcile(site: dict) -> None:
    name = site["metadata"]["name"]
    if "staleRestart" not in BUGS:
        site = ask("GET", f"{SITES}/{name}")
    meta = site["metadata"]
    if name in abandoned:
        return
    maps = [item["metadata"]["name"] for item in ask("GET", f"{MAPS}?labelSelector=site={name}")["items"]]
    if "deletionTimestamp" in meta:
        for own in maps:
            ask("DELETE", f"{MAPS}/{own}")
        meta["finalizers"] = []
        ask("PUT", f"{SITES}/{name}", site)
        return
    if "finalizers" not in meta:
        meta["finalizers"] = ["example.com/clean-up"]
        site = ask("PUT", f"{SITES}/{name}", site)
    if name not in maps:
        ask("POST", MAPS, {"metadata": {"name": name, "labels": {"site": name}}})
    has_log = any(own != name for own in maps)
    if "lateEvents" in BUGS:
        time.sleep(0.3)  # That is mostly enough for the cache.
        has_log = meta["uid"] in seen_owners
    if not has_log:
        ask("POST", MAPS, {"metadata": {"generateName": "log-", "labels": {"site": name, "owner": meta["uid"]}}})
    if "status" not in site:
        ask("PUT", f"{SITES}/{name}/status", site | {"status": {"phase": "Ready"}})


def note_site(site: dict) -> None:
    known_sites[site["metadata"]["name"]] = site
    work.put(site)


def restore_maps() -> None:
    if "deletedObject" not in BUGS:
        for site in list(known_sites.values()):
            work.put(site)


def note_map(item: dict) -> None:
    seen_owners.add(item["metadata"].get("labels", {}).get("owner"))


def main() -> None:
    metrics = socket.socket()
    if "PORT" in os.environ:
        metrics.bind(("127.0.0.1", int(os.environ["PORT"])))
        metrics.listen()
    threading.Thread(target=follow, args=(SITES, note_site, lambda: None), daemon=True).start()
    threading.Thread(target=follow, args=(MAPS, note_map, restore_maps), daemon=True).start()
    while True:
        site = work.get()
        try:
            reconcile(site)
        except OSError as error:
            print("cannot reconcile:", repr(error))
            status = error.args[0]
            if status == 409 and "conflict" in BUGS:
                abandoned.add(site["metadata"]["name"])  # It seems to belong to another controller.
            is_outdated = status == 404 or (status == 409 and "staleRestart" in BUGS)
            if not is_outdated and FAULT_OF_STATUS.get(status) not in BUGS:
                threading.Timer(0.2, work.put, [site]).start()


if __name__ == "__main__":
    main()
