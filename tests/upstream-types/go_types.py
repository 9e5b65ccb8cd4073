"""Reads the struct types of a 64-bit Go program from the type descriptors in its ELF file.

The layouts are those of the package internal/abi in Go 1.24 to 1.27.
"""

import re
import struct
from collections import namedtuple
from collections.abc import Iterator
from pathlib import Path

POINTER, STRUCT = 22, 25
HAS_PACKAGE = 1
RELATIVE_RELOCATIONS = (8, 1027)  # x86-64, AArch64

Field = namedtuple("Field", "tags type is_pointer")


class Program:
    def __init__(self, path: Path) -> None:
        with open(path, "rb") as file:
            data = file.read()
        (table,), (size, count, names) = struct.unpack_from("<Q", data, 40), struct.unpack_from("<HHH", data, 58)
        headers = [struct.unpack_from("<IIQQQQ", data, table + size * number) for number in range(count)]
        sections = {data[headers[names][4] + h[0] :][:32].split(b"\0")[0].decode(): h[3:] for h in headers}

        # The program as it is in memory.
        self.memory = bytearray(max(address + size for address, _, size in sections.values() if address))
        for name, (address, offset, size) in sections.items():
            if address and "bss" not in name:
                self.memory[address : address + size] = data[offset : offset + size]
        for name in (".rela", ".rela.dyn"):
            _, offset, size = sections.get(name, (0, 0, 0))
            for address, kind, value in struct.iter_unpack("<QQq", data[offset : offset + size]):
                if kind in RELATIVE_RELOCATIONS:
                    struct.pack_into("<q", self.memory, address, value)

        # Names are relative to the start of the descriptors. The linker may have put other
        # constants before them, so the start is taken from the runtime's module data, which begins
        # with the address of the table of functions.
        functions = next(re.finditer(rb"\xf1\xff\xff\xff\0\0[\x01\x04]\x08", self.memory)).start()
        section = sections.get(".go.module", sections[".noptrdata"])
        module = self.memory.index(struct.pack("<Q", functions), section[0])
        # Since Go 1.27, a length stands between the start and the end.
        self.start, *later = self.words(module + 37 * 8, 3)
        end = max(later)

        self.structs: dict[tuple[str, str], int] = {}
        for address in range(self.start, end - 88, 8):
            if self.kind(address) == STRUCT and self.memory[address + 21] == self.memory[address + 22] in (1, 4, 8):
                self.add_struct(address, end)

    def kind(self, address: int) -> int:
        return self.memory[address + 23] & 31

    def add_struct(self, address: int, end: int) -> None:
        name, package = (struct.unpack_from("<I", self.memory, address + at)[0] for at in (40, 80))
        if self.memory[address + 20] & HAS_PACKAGE and self.start + max(name, package) < end:
            name, package = (self.text(self.start + offset)[0] for offset in (name, package))
            self.structs[package, name.rsplit(".", 1)[-1]] = address

    def words(self, address: int, count: int) -> tuple[int, ...]:
        return struct.unpack_from(f"<{count}Q", self.memory, address)

    def text(self, address: int) -> tuple[str, int]:
        """The text after the byte at `address`, and the address of its last byte."""
        length, address = self.memory[address + 1], address + 2
        if length >= 128:
            length, address = length - 128 + 128 * self.memory[address], address + 1
        return self.memory[address : address + length].decode(errors="replace"), address + length - 1

    def fields(self, address: int) -> Iterator[Field]:
        """The fields of the struct whose descriptor is at `address`."""
        first, count = self.words(address + 56, 2)
        for number in range(count):
            name, of_type = self.words(first + 24 * number, 2)
            has_tags = self.memory[name] & 2
            text = self.text(self.text(name)[1])[0] if has_tags else ""
            tags = {key: value.split(",") for key, value in re.findall(r'(\w+):"([^"]*)"', text)}
            yield Field(tags, of_type, self.kind(of_type) == POINTER)
