#!/usr/bin/env python3
"""Prints src/api/fields/optional_kinds.txt: the kinds that a server has only if its administrator turns them on.

    python3 -B tests/upstream-types/optional_kinds.py CRATE > src/api/fields/optional_kinds.txt

CRATE is the folder of the crate k8s-openapi 0.29.0, which is generated from upstream's OpenAPI documents.
"""

import re
import sys
from pathlib import Path

HEADER = "# The kinds that table.txt lacks. tests/upstream-types writes this file, and optional_kinds.rs explains it."
TABLE = Path(__file__).parents[2] / "src/api/fields/table.txt"
RELEASES = range(34, 38)


def optional_kind(file: Path, known: set[str]) -> str | None:
    text = file.read_text()
    struct = re.search(r"^pub struct (\w+)", text, re.MULTILINE)
    version = re.search(r'const API_VERSION: [^=]+= "(.+/.+)"', text)
    if not struct or not version or "ListableResource" not in text:
        return None
    return None if ".".join([*file.parts[-3:-1], struct[1]]) in known else f"{version[1]} {struct[1]}"


def main(crate: Path) -> None:
    known = {re.split("[; ]", line)[0] for line in TABLE.read_text().splitlines()[1:]}
    first: dict[str, int] = {}
    for release in RELEASES:
        for file in (crate / f"src/v1_{release}").rglob("*.rs"):
            if kind := optional_kind(file, known):
                first.setdefault(kind, release)
    print(HEADER, *(f"{kind} {release}" for kind, release in sorted(first.items())), sep="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
