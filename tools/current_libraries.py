#!/usr/bin/env python3
"""Checks that the C++ sources compile with conda-forge's current libraries. Use it as: ./run long libraries

This checks only syntax and types, and neither links nor runs a program. Bazel's rules name Debian's protoc and static
libraries, and rewrite that protoc's output, so a build with other libraries would need a second set of rules.
"""

import argparse
import concurrent.futures
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import llvm
from cpp_sources import MAIN, text_alone, text_in_unit
from job import CORES, Job

# Any other library comes from Debian, such as wslay, which conda-forge lacks.
PACKAGES = ("libgrpc libprotobuf libabseil glog rocksdb gtest gmock xxhash tomlplusplus libedit libnghttp2 libhwloc "
            "libmicrohttpd prometheus-cpp nlohmann_json zlib libarchive libunistring openssl").split()
REPORTED_PACKAGES = ("libgrpc", "libprotobuf", "libabseil", "glog", "rocksdb")
FOLDERS = "actor apps bench clients/cpp cluster durable kvstore proto server support tests tools".split()
# These are a benchmark of another actor library, and other systems' sources.
LEFT_OUT = ("bench/peers", "actor/platform/macos.cc", "actor/platform/windows.cc")
NEEDS_MICROMAMBA = "it needs micromamba on the PATH, to get the libraries from conda-forge"

WARNINGS = [
    "-Wall", "-Wextra", "-Werror", "-Wno-missing-field-initializers", "-Wno-missing-braces",
    # This silences only the deprecations of libstdc++ 12, which uses one of them itself in std::stable_sort.
    "-U__DEPRECATED",
]
# The compiler would find a header that a library has dropped in Debian's older version of that library.
DEBIAN_HEADER = re.compile(r"(?<!\S)/usr/include/(?:absl|glog|google|grpc|grpcpp|rocksdb)/\S+")
UNIT_SIZE = 40


def check(job: Job) -> None:
    """The step of ./run long."""
    with job.line(summary="the log is .troupe/libraries.log"):
        if shutil.which("micromamba"):
            job.check("libraries", "tools/current_libraries.py", progress=r"^\d+ of \d+ sources")
        else:
            job.skip(f"not checked: {NEEDS_MICROMAMBA}", required=True)


def files_named(pattern: str, folders: list[str]) -> list[Path]:
    found = (file for folder in folders for file in Path(folder).rglob(pattern))
    return sorted(file for file in found if not any(map(file.is_relative_to, LEFT_OUT)))


def generate(prefix: Path, output: Path) -> None:
    protoc = [str(prefix / "bin/protoc"), f"--cpp_out={output}"]
    stubs = [f"--plugin=protoc-gen-grpc={prefix}/bin/grpc_cpp_plugin", f"--grpc_out={output}"]
    own = files_named("*.proto", ["proto", "third_party"])
    subprocess.run([*protoc, *stubs, "-Iproto", "-Ithird_party", *map(str, own)], check=True)
    subprocess.run([*protoc, "-I.", *map(str, files_named("*.proto", ["apps", "bench", "tests"]))], check=True)


def units(sources: list[Path]) -> list[list[Path]]:
    """Groups the sources of each directory, since most of a unit's time goes into the headers that they share."""
    groups: dict[tuple[Path, bool], list[Path]] = {}
    for source in sources:
        alone = MAIN.search(source.read_text())
        groups.setdefault((source if alone else source.parent, source.stem.endswith("_test")), []).append(source)
    return [group[i : i + UNIT_SIZE] for group in groups.values() for i in range(0, len(group), UNIT_SIZE)]


class Compiler:
    """Clang with the headers in `prefix`. Its methods return the errors, or an empty string."""

    def __init__(self, prefix: Path, scratch: Path) -> None:
        self._scratch = scratch
        self._precompiled = scratch / "libraries.pch"
        # These are the flags for editors, without the directories of the code that Debian's protoc generates.
        flags = [flag for flag in Path("compile_flags.txt").read_text().split() if not flag.startswith("-Ibazel")]
        self._command = [llvm.newest("clang++"), *flags, *WARNINGS, "-DGLOG_USE_GLOG_EXPORT", "-DGLOG_USE_GFLAGS",
                         f"-isystem{scratch}", f"-isystem{prefix}/include"]

    def compile(self, text: str, *flags: str) -> str:
        command = [*self._command, *flags, "-MD", "-MF", "-", "-"]
        done = subprocess.run(command, input=text, capture_output=True, text=True, errors="replace")
        if older := DEBIAN_HEADER.search(done.stdout):
            return f"error: {older[0]} is included, and has no current version\n{done.stderr}"
        return (done.stderr or f"error: Clang exited with {done.returncode}\n") if done.returncode else ""

    def precompile(self) -> str:
        """Compiles the headers of the libraries and the generated ones once for all units."""
        # The quick build lists the headers that Debian's protoc includes. Here the generated files bring their own.
        common = re.findall(r'(?m)^#include [<"](?!google/)(.+)[>"]', Path("tools/clang/system_headers.h").read_text())
        generated = [header.relative_to(self._scratch) for header in sorted(self._scratch.glob("troupe/**/*.pb.h"))]
        headers = [*common, "third_party/test_headers.h", "grpcpp/grpcpp.h", *generated]
        text = "".join(f"#include <{header}>\n" for header in headers)
        return self.compile(text, "-xc++-header", "-fpch-instantiate-templates", f"-o{self._precompiled}")

    def check(self, sources: list[Path]) -> str:
        text = "".join(map(text_in_unit, sources)) if len(sources) > 1 else text_alone(sources[0])
        errors = self.compile(text, "-fsyntax-only", "-include-pch", str(self._precompiled))
        blamed = [source for source in sources if re.search(rf"(?m)^{re.escape(str(source))}:[\d:]+ error", errors)]
        if len(sources) == 1 or not blamed:
            return errors
        # Sources that Bazel compiles apart may define the same names, so an error counts only if it occurs alone.
        others = [source for source in sources if source not in blamed]
        return "".join(self.check(unit) for unit in [*([source] for source in blamed), others] if unit)


def compiles(prefix: Path, scratch: Path, folders: list[str]) -> bool:
    for package in REPORTED_PACKAGES:
        print(*(record.stem for record in prefix.glob(f"conda-meta/{package}-[0-9]*.json")), flush=True)
    generate(prefix, scratch)
    compiler = Compiler(prefix, scratch)
    # A user's program has no precompiled header, which could supply an include that a public header lacks.
    public = "".join(f'#include "{header}"\n' for header in files_named("*.h", ["include"]))
    if errors := compiler.compile(public, "-fsyntax-only") or compiler.precompile():
        print(errors)
        return False
    sources = files_named("*.cc", folders)
    groups, checked, clean = units(sources), 0, True
    with concurrent.futures.ThreadPoolExecutor(CORES) as pool:
        for group, errors in zip(groups, pool.map(compiler.check, groups), strict=True):
            checked, clean = checked + len(group), clean and not errors
            print(f"{errors}{checked} of {len(sources)} sources", flush=True)
    return clean


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--prefix", type=Path, help="a conda prefix that has the libraries, instead of a new one")
    parser.add_argument("folders", nargs="*", default=FOLDERS, help="check only the sources below these")
    arguments = parser.parse_args()
    if not files_named("*.cc", arguments.folders):
        parser.error("these folders have no C++ sources; name them from the top of the checkout")
    if not arguments.prefix and not shutil.which("micromamba"):
        parser.error(NEEDS_MICROMAMBA)
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory, "generated")
        scratch.mkdir()
        # A prefix that was kept between runs would not stay current. micromamba caches the downloads.
        prefix = arguments.prefix or Path(directory, "conda")
        if not arguments.prefix:
            subprocess.run(["micromamba", "create", "--quiet", "--yes", f"--prefix={prefix}", "--override-channels",
                            "--channel=conda-forge", *PACKAGES], check=True)
        return 0 if compiles(prefix.absolute(), scratch, arguments.folders) else 1


if __name__ == "__main__":
    sys.exit(main())
