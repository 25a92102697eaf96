#!/usr/bin/python3
"""Checks that each hunk in tests/mutants/*.patch matches exactly one place, and that no mutant is lost.

Bazel applies each patch to a copy of the sources, and `mutant_test` links the result in place of the real library. With
no mutant enabled, it must behave like the original. Only .cc files can be patched, because other libraries compile the
same headers.

A hunk goes stale only if you change or duplicate its lines. --edit then opens a patched source in $EDITOR, with the
hunk quoted near its place. Make its change, delete the quote and save. If you move a file, correct its path in the
patch.
"""

import argparse
import dataclasses
import difflib
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

FOLDER = Path("tests/mutants")
CONFLICT = "<<<<<<< make this change in the code nearby, and delete this block\n"


@dataclasses.dataclass
class Hunk:
    lines: list[str]

    def side(self, sign: str) -> list[str]:
        return [line[1:] for line in self.lines if line[0] in (" ", sign)]

    def fits(self, source: list[str]) -> bool:
        return len(places(self.side("-"), source)) == 1


def places(wanted: list[str], source: list[str]) -> list[int]:
    return [at for at in range(len(source)) if source[at:at + len(wanted)] == wanted]


def lines_of(file: Path) -> list[str]:
    return file.read_text().splitlines(keepends=True) if file.exists() else []


def sections_of(patch: Path) -> dict[Path, str]:
    parts = re.split(r"^--- a/.*\n\+\+\+ b/(.*)\n", patch.read_text(), flags=re.MULTILINE)
    return dict(zip(map(Path, parts[1::2]), parts[2::2], strict=True))


def hunks_of(section: str) -> list[Hunk]:
    return [Hunk(text.splitlines(keepends=True)) for text in re.split(r"^@@.*\n", section, flags=re.MULTILINE)[1:]]


def stale_hunks(file: Path, section: str) -> list[Hunk]:
    return [hunk for hunk in hunks_of(section) if not hunk.fits(lines_of(file)) or CONFLICT in hunk.side("+")]


def with_hunks(source: list[str], hunks: list[Hunk]) -> str:
    """Applies the hunks that fit, and quotes each other one above the line that resembles it most."""
    result = source.copy() or [""]
    for hunk in sorted(hunks, key=lambda hunk: not hunk.fits(source)):
        old = hunk.side("-")
        if hunk.fits(source):
            at = places(old, source)[0]
            result[at:at + len(old)] = ["".join(hunk.side("+"))] + [""] * (len(old) - 1)
        else:
            similar = difflib.get_close_matches(max(old, key=len, default=""), source, n=1, cutoff=0)
            at = source.index(similar[0]) if similar else 0
            result[at] = "".join([CONFLICT, *hunk.lines, ">>>>>>>\n", result[at]])
    return "".join(result)


def least_context(source: list[str], begin: int, end: int) -> tuple[int, int]:
    """How many lines before and after source[begin:end] make it unique. Comments and braces are not enough."""
    for total in range(len(source)):
        for before in range(max(0, end + total - len(source)), min(total, begin) + 1):
            lines = source[begin - before:end + total - before]
            if any(re.match(r"[^/]*\w", line) for line in lines) and len(places(lines, source)) == 1:
                return before, total - before
    return begin, len(source) - end


def diff(source: list[str], mutated: list[str]) -> Iterator[str]:
    spans: list[list[int]] = []
    changes = difflib.SequenceMatcher(None, source, mutated, autojunk=False).get_opcodes()
    for kind, begin, end, new_begin, new_end in changes:
        if kind == "equal":
            continue
        before, after = least_context(source, begin, end)
        first, last, growth = begin - before, end + after, (new_end - new_begin) - (end - begin)
        while spans and first < spans[-1][1]:  # hunks must not overlap
            previous = spans.pop()
            first, last, growth = min(first, previous[0]), max(last, previous[1]), growth + previous[2]
        spans.append([first, last, growth])
    shift = 0
    for first, last, growth in spans:
        old, new = source[first:last], mutated[first + shift:last + shift + growth]
        function = re.findall(r"^(?=\w).*?([\w:]+)\(", "".join(source[:first + 1]), flags=re.MULTILINE)[-1:]
        yield " ".join([f"@@ -{first + 1},{len(old)} +{first + shift + 1},{len(new)} @@", *function]) + "\n"
        yield from list(difflib.unified_diff(old, new, n=len(old)))[3:]
        shift += growth


def edit(patch: Path, files: list[Path]) -> None:
    sections = sections_of(patch)
    stale = [file for file, section in sections.items() if stale_hunks(file, section)]
    for file in dict.fromkeys(stale + files):
        with tempfile.TemporaryDirectory() as folder:
            copy = Path(folder, file.name)
            copy.write_text(with_hunks(lines_of(file), hunks_of(sections.get(file, ""))))
            if subprocess.run([*shlex.split(os.environ.get("EDITOR") or "editor"), copy]).returncode != 0:
                sys.exit(f"the editor failed; the hunks for {file} are unchanged")
            sections[file] = "".join(diff(lines_of(file), lines_of(copy)))
        patch.write_text("".join(f"--- a/{f}\n+++ b/{f}\n{text}" for f, text in sorted(sections.items()) if text))


def objections(patches: list[Path]) -> Iterator[str]:
    for patch in patches:
        for file, section in sections_of(patch).items():
            if not file.exists():
                yield f"{patch}: {file} does not exist; correct its path in the patch"
                continue
            for hunk in stale_hunks(file, section):
                yield (f"{patch}: this hunk does not match exactly one place in {file}:\n{''.join(hunk.lines)}"
                       "To refresh it, run: tools/mutants.py --edit")
    planted = set(re.findall(r"Mutant::(\w+)", "".join(patch.read_text() for patch in patches)))
    for header in FOLDER.glob("*.h"):
        for name in re.findall(r"^  (k\w+),", header.read_text(), flags=re.MULTILINE):
            if name not in planted and name != "kNone":
                yield f"{header}: no patch plants {name}; run: tools/mutants.py --edit FILE"


def patch_for(file: Path, patches: list[Path]) -> Path | None:
    """A patch is named after a folder of its library. In kvstore/replica/split, the outer one counts."""
    folders = Path(os.path.relpath(file)).parts
    return next((patch for folder in folders for patch in patches if patch.stem == folder), None)


def main() -> str | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--edit", nargs="*", type=Path, metavar="FILE",
                        help="first open patched copies of these sources, and of those with stale hunks, in $EDITOR")
    files = parser.parse_args().edit
    patches = sorted(FOLDER.glob("*.patch"))
    if not patches:
        return "run this in the root of the checkout"
    if files is not None:
        for file in files:
            if file.suffix != ".cc" or not file.exists() or patch_for(file, patches) is None:
                return f"{file}: not a .cc file of a library that has a patch in {FOLDER}"
        for patch in patches:
            edit(patch, [Path(os.path.relpath(file)) for file in files if patch_for(file, patches) == patch])
    return "\n".join(objections(patches)) or None


if __name__ == "__main__":
    sys.exit(main())
