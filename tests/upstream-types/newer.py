#!/usr/bin/env python3
"""Prints src/api/fields/newer.txt: the fields and kinds of later releases that table.txt lacks.

    python3 -B tests/upstream-types/newer.py CRATE > src/api/fields/newer.txt

CRATE is the folder of the crate k8s-openapi 0.29.0, which is generated from upstream's OpenAPI documents.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

HEADER = "# What later releases add to table.txt. tests/upstream-types writes this file, and newer.rs explains it."
TABLE = Path(__file__).parents[2] / "src/api/fields/table.txt"
RELEASES = range(34, 38)


def known_fields() -> dict[str, set[str]]:
    known = {}
    for line in TABLE.read_text().splitlines()[1:]:
        head, *fields = line.split("  ")
        known[head.split(";")[0]] = {field.split(":")[0] for field in fields}
    return known


def additions(file: Path, known: dict[str, set[str]]) -> Iterator[str]:
    text = file.read_text()
    struct = re.search(r"^pub struct (\w+)", text, re.MULTILINE)
    if not struct:
        return
    name = ".".join([*file.parts[-3:-1], struct[1]])
    if name in known:
        fields = set(re.findall(r'"([^"]+)" => Field::Key_', text))
        yield from (f"{name} {field}" for field in fields - known[name])
    elif (version := re.search(r'const API_VERSION: [^=]+= "(.+/.+)"', text)) and "ListableResource" in text:
        yield f"{version[1]} {struct[1]}"


def main(crate: Path) -> None:
    known = known_fields()
    first: dict[str, int] = {}
    for release in RELEASES:
        for file in (crate / f"src/v1_{release}").rglob("*.rs"):
            for addition in additions(file, known):
                first.setdefault(addition, release)
    print(HEADER, *(f"{addition} {release}" for addition, release in sorted(first.items())), sep="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
