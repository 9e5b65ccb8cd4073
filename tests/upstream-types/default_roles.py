#!/usr/bin/env python3
"""Prints src/cluster/apiserver/rbac/defaults.jsonl: the roles and bindings that a new kube-apiserver creates.

python3 -B tests/upstream-types/default_roles.py DIR/bin > src/cluster/apiserver/rbac/defaults.jsonl
"""

import json
import sys
from pathlib import Path

from real_server import real_server

with real_server(Path(sys.argv[1]).resolve()) as server:
    for kind in ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]:
        for item in json.loads(server.get(f"apis/rbac.authorization.k8s.io/v1/{kind.lower()}s"))["items"]:
            for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields"]:
                item["metadata"].pop(field, None)
            fields = {name: value for name, value in item.items() if value is not None}
            print(json.dumps({"kind": kind, **fields}, separators=(",", ":")))
