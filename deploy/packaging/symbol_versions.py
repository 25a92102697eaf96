"""Finds what ELF files need from the libraries that the tarball takes from the system."""

import dataclasses
import re
from pathlib import Path

from host import output_of

# The versions of glibc and libgcc_s in RHEL 9.
BASELINE = {"GLIBC": (2, 34), "GCC": (11,)}


@dataclasses.dataclass(frozen=True)
class Requirement:
    file: Path
    # Such as GLIBC_2.36. Some have a name instead of a number, such as GLIBC_ABI_DT_RELR.
    version: str
    symbols: tuple[str, ...]

    @property
    def library(self) -> str:
        return self.version.partition("_")[0]

    @property
    def number(self) -> tuple[int, ...]:
        text = self.version.partition("_")[2]
        return tuple(map(int, text.split("."))) if text[0].isdigit() else ()

    def exceeds_baseline(self) -> bool:
        limit = BASELINE[self.library]
        return not self.number or self.number[:len(limit)] > limit

    def __str__(self) -> str:
        return f"{self.file} needs {self.version}" + (f" for {', '.join(self.symbols)}" if self.symbols else "")


def is_elf(file: Path) -> bool:
    with file.open("rb") as stream:
        return stream.read(4) == b"\x7fELF"


def requirements(root: Path) -> list[Requirement]:
    """The versions of glibc and libgcc_s that the loader demands for the files below `root`."""
    found = []
    for file in sorted(path for path in root.rglob("*") if path.is_file() and is_elf(path)):
        dump = output_of("env", "LC_ALL=C", "objdump", "--private-headers", "--dynamic-syms", file)
        references, _, symbols = dump.partition("Version References:")[2].partition("DYNAMIC SYMBOL TABLE:")
        for version in re.findall(rf" ((?:{'|'.join(BASELINE)})_\S+)$", references, re.MULTILINE):
            names = re.findall(rf"[ (]{re.escape(version)}\)? +(\S+)$", symbols, re.MULTILINE)
            found.append(Requirement(file.relative_to(root), version, tuple(sorted(names))))
    return found


def newest_glibc(needed: list[Requirement]) -> str:
    return ".".join(map(str, max(each.number for each in needed if each.library == "GLIBC")))


def check_baseline(needed: list[Requirement]) -> None:
    if too_new := [each for each in needed if each.exceeds_baseline()]:
        raise ValueError(
            "the tarball must run with glibc 2.34 and the libgcc_s of GCC 11, but:\n"
            + "".join(f"  {each}\n" for each in too_new)
            + "Avoid these symbols, or link them from another library; see deploy/packaging/runtime.py.")
