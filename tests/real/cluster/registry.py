"""registry.py ADDRESS LAYER.tar: serves four images of one layer on port 5000. All others are missing."""

import hashlib
import http.server
import json
import sys
from pathlib import Path
from typing import Any

OCI = "application/vnd.oci.image."
IMAGES = {
    "busybox:1.35": {"Cmd": ["sh"]},
    "pause:1": {"Entrypoint": ["app", "pause=1"]},
    "app:1": {"Entrypoint": ["app"]},
    "app:2": {"Entrypoint": ["/bin/app"]},
}
store: dict[str, tuple[dict[str, Any], bytes]] = {}


def put(kind: str, data: Any) -> dict[str, Any]:
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    entry: dict[str, Any] = {
        "mediaType": OCI + kind,
        "digest": "sha256:" + hashlib.sha256(data).hexdigest(),
        "size": len(data),
    }
    store[entry["digest"]] = entry, data
    return entry


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        name, _, reference = self.path.split("?")[0].split("/")[-3:]
        found = store.get(reference) or store.get(f"{name}:{reference}")
        if not found:
            return self.send_error(404)
        self.send_response(200)
        for header, key in (
            ("Content-Type", "mediaType"),
            ("Docker-Content-Digest", "digest"),
            ("Content-Length", "size"),
        ):
            self.send_header(header, found[0][key])
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(found[1])

    do_HEAD = do_GET


layer = put("layer.v1.tar", Path(sys.argv[2]).read_bytes())
for image, start in IMAGES.items():
    config = put(
        "config.v1+json",
        {
            "architecture": "amd64",
            "os": "linux",
            "config": {"Env": ["PATH=/bin"], **start},
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
        },
    )
    store[image] = store[put("manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": [layer]})["digest"]]
http.server.ThreadingHTTPServer((sys.argv[1], 5000), Handler).serve_forever()
