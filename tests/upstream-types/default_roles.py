#!/usr/bin/env python3
"""Prints src/cluster/apiserver/rbac/defaults.jsonl: the roles and bindings that a new kube-apiserver creates.

python3 -B tests/upstream-types/default_roles.py FOLDER... > src/cluster/apiserver/rbac/defaults.jsonl

Each FOLDER has the programs of one release, the oldest first. A line has its minor releases in `releases`.
"""

import json
import sys
from pathlib import Path

from real_server import real_server

KINDS = ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]


def main(folders: list[Path]) -> None:
    minors: dict[tuple[int, str, str, str], list[int]] = {}
    for programs in folders:
        with real_server(programs) as server:
            for number, kind in enumerate(KINDS):
                for item in json.loads(server.get(f"apis/rbac.authorization.k8s.io/v1/{kind.lower()}s"))["items"]:
                    meta = item["metadata"]
                    for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields"]:
                        meta.pop(field, None)
                    fields = {name: value for name, value in item.items() if value is not None}
                    key = number, meta.get("namespace", ""), meta["name"], json.dumps({"kind": kind, **fields})
                    minors.setdefault(key, []).append(server.minor())
    for key in sorted(minors, key=lambda key: key[:3]):
        print(json.dumps({"releases": minors[key], **json.loads(key[3])}, separators=(",", ":")))


if __name__ == "__main__":
    main([Path(argument).resolve() for argument in sys.argv[1:]])
