#!/usr/bin/python3
"""Packs what Bazel has built into dist/. Use it as: ./run package"""

import email.utils
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import host
import symbol_versions
from chart import pack_chart
from demo import add_demo
from headers import installed_headers
from host import DebianPackage, output_of
from manuals import demo_manual, node_manual
from runtime import bundle_libraries, bundle_unistring
from tree import Tree

CHECKOUT = Path(__file__).resolve().parents[2]
DEBIAN = CHECKOUT / "deploy/debian"
BUILT = CHECKOUT / "bazel-bin"
CLI = BUILT / "apps/troupe"
MAINTAINER = "Troupe maintainers <maintainers@troupe.invalid>"
# Debian 12. The libraries of later releases need a newer glibc than the tarball may.
RELEASE_CODENAME = "bookworm"
# Their code is compiled into the programs and the library.
SOURCE_ONLY_PACKAGES = ["libtomlplusplus-dev", "nlohmann-json3-dev"]


def statically_linked() -> list[DebianPackage]:
    """The packages of the archives that third_party/program.bzl links, and libarchive."""
    archives = [Path(path) for path in re.findall(r"/\S+\.a", (BUILT / "third_party/archives.ld").read_text())]
    return host.owners([*archives, *map(archives[0].with_name, ("libjemalloc_pic.a", "libarchive.a"))])


def copyright_file(included: list[DebianPackage]) -> str:
    text = (
        "Troupe\nCopyright the Troupe authors\n\n"
        "Licensed under the Apache License, Version 2.0; see /usr/share/common-licenses/Apache-2.0.\n\n"
        "This package includes code from the Debian packages below, under their own licences.\n"
        "Their sources are at https://snapshot.debian.org/package/SOURCE/VERSION/.\n"
    )
    for (source, version), package in sorted({(each.source, each.source_version): each for each in included}.items()):
        text += f"\n{'=' * 79}\n{source} {version}\n{'=' * 79}\n\n{package.copyright()}"
    return text


def built_using(included: list[DebianPackage]) -> str:
    return ", ".join(sorted({f"{package.source} (= {package.source_version})" for package in included}))


def link_dependencies(flags: list[str]) -> list[str]:
    """A Depends list for linking with the flags. The runtime packages' names pin the ABI that Troupe was built for."""
    links = [link for flag in flags if (link := host.library_file(f"lib{flag[2:]}.so"))]
    archives = [archive for flag in flags if (archive := host.library_file(f"lib{flag[2:]}.a"))]
    packages = host.owners([*links, *(link.resolve() for link in links), *archives])
    return [f"{package.name} (>= {package.upstream_version})" for package in packages]


class Packager:
    def __init__(self, scratch: Path, timestamp: int, node: Path) -> None:
        self.node = node
        self.scratch = scratch
        self.timestamp = timestamp
        self.codename = platform.freedesktop_os_release().get("VERSION_CODENAME", "unstable")
        self.version = output_of(node, "--version").split()[-1]
        # A tilde sorts before the release, whereas a hyphen would start a Debian revision.
        self.debian_version = self.version.replace("-", "~")
        self.source_only = [host.installed(name) for name in SOURCE_ONLY_PACKAGES]
        self.in_programs = statically_linked() + self.source_only

    def add_programs(self, tree: Tree, prefix: str, zsh_directory: str) -> list[Path]:
        """Adds the programs with their man pages, completions and examples, and returns the compiled ones."""
        date = time.strftime("%Y-%m-%d", time.gmtime(self.timestamp))
        tree.write(f"{prefix}share/man/man1/troupe.1.gz", output_of(CLI, "help", "--man"))
        tree.write(f"{prefix}share/man/man1/troupe-node.1.gz", node_manual(self.node, self.version, date))
        demo = add_demo(tree, prefix, CHECKOUT / "tools")
        tree.write(f"{prefix}share/man/man1/troupe-demo.1.gz", demo_manual(demo, self.version, date))
        for example in (*CHECKOUT.glob("deploy/systemd/*"), *CHECKOUT.glob("deploy/proxies/*")):
            tree.copy(f"{prefix}share/doc/troupe/examples/{example.name}", example)
        completions = {
            "bash": "bash-completion/completions/troupe",
            "fish": "fish/vendor_completions.d/troupe.fish",
            "zsh": f"zsh/{zsh_directory}/_troupe",
        }
        for shell, name in completions.items():
            tree.write(f"{prefix}share/{name}", output_of(CLI, "completion", shell))
        return [tree.copy(f"{prefix}bin/{program.name}", program, executable=True) for program in (CLI, self.node)]

    def finish_deb(self, tree: Tree, included: list[DebianPackage], fields: dict[str, str]) -> Path:
        name = tree.root.name
        tree.write(f"usr/share/doc/{name}/copyright", copyright_file(included))
        tree.copy(f"usr/share/doc/{name}/NEWS.md.gz", CHECKOUT / "CHANGELOG.md")
        tree.write(
            f"usr/share/doc/{name}/changelog.gz",
            f"troupe ({self.debian_version}) {self.codename}; urgency=medium\n\n  * See NEWS.md.gz.\n\n"
            f" -- {MAINTAINER}  {email.utils.formatdate(self.timestamp).replace('-0000', '+0000')}\n",
        )
        return tree.build_deb(self.scratch, {
            "Package": name,
            "Source": "troupe",
            "Version": self.debian_version,
            "Architecture": output_of("dpkg", "--print-architecture").strip(),
            "Maintainer": MAINTAINER,
            "Priority": "optional",
            "Built-Using": built_using(included),
            **fields,
        })

    def programs_deb(self) -> Path:
        tree = Tree(self.scratch / "troupe")
        programs = self.add_programs(tree, "usr/", "vendor-completions")
        tree.copy("etc/troupe/troupe.toml", DEBIAN / "troupe.toml")
        tree.copy("lib/systemd/system/troupe.service", DEBIAN / "troupe.service")
        tree.copy("lib/systemd/system/troupe-backup.service", CHECKOUT / "deploy/systemd/troupe-backup.service")
        tree.copy("usr/share/lintian/overrides/troupe", DEBIAN / "lintian-overrides")
        for script in ("postinst", "prerm", "postrm"):
            tree.copy(f"DEBIAN/{script}", DEBIAN / script, executable=True)
        unistring = bundle_unistring(tree, programs)
        return self.finish_deb(tree, [*self.in_programs, unistring], {
            "Section": "database",
            # The system's CAs verify an OTLP collector, and cron reminders name time zones. After Debian 12, whose
            # tzdata provides tzdata-bookworm, aliases such as US/Eastern are in tzdata-legacy.
            "Depends": "adduser, ca-certificates, tzdata, tzdata-legacy | tzdata-bookworm, "
            + host.shared_library_depends(programs),
            "Recommends": "rclone",
            "Description": "distributed key-value store and actor runtime\n"
            " Troupe shards keys over a cluster and replicates them with Raft. This package\n"
            " contains the server troupe-node, its systemd service, the command-line\n"
            " client troupe, and troupe-demo, which starts a cluster to try them.",
        })

    def library_deb(self) -> Path:
        tree = Tree(self.scratch / "libtroupe-dev")
        manifest = json.loads((BUILT / "deploy/library.json").read_text())
        headers = {name: CHECKOUT / path for name, path in manifest["headers"].items()}
        for name, path in installed_headers(headers).items():
            tree.copy(f"usr/include/troupe/{name}", path)
        for proto in (CHECKOUT / "proto").rglob("*.proto"):
            tree.copy(f"usr/include/troupe/{proto.relative_to(CHECKOUT / 'proto')}", proto)

        multiarch = output_of("g++", "-print-multiarch").strip()
        flags = {}
        for name, library in manifest["libraries"].items():
            merged = tree.path(f"usr/lib/{multiarch}/lib{name}.a")
            script = ["CREATE " + str(merged), *(f"ADDLIB {path}" for path in library["archives"]), "SAVE", "END"]
            output_of("ar", "-M", cwd=CHECKOUT, stdin="\n".join(script) + "\n")
            flags[name] = list(dict.fromkeys(flag for flag in library["flags"] if flag.startswith("-l")))

        for template in (CHECKOUT / "deploy/library").iterdir():
            directory, separator = ("pkgconfig", " ") if template.suffix == ".pc" else ("cmake/Troupe", ";")
            values = {
                "VERSION": self.version,
                "MULTIARCH": multiarch,
                "TROUPE_LIBS": separator.join(flags["troupe"]),
                "TESTKIT_LIBS": separator.join(flags["troupe-testkit"]),
            }
            text = template.read_text()
            for variable, value in values.items():
                text = text.replace(f"@{variable}@", value)
            tree.write(f"usr/lib/{multiarch}/{directory}/{template.name}", text)

        depends = link_dependencies([*flags["troupe"], *flags["troupe-testkit"], "-lstdc++"])
        return self.finish_deb(tree, self.source_only, {
            "Section": "libdevel",
            "Depends": ", ".join([*depends, "protobuf-compiler"]),
            "Suggests": "cmake, pkgconf, troupe",
            "Description": "distributed key-value store and actor runtime (development files)\n"
            " Headers, static libraries, .proto files, and CMake and pkg-config files for\n"
            " C++20 programs that use Troupe's actors, embed a node, or call a cluster.",
        })

    def tarball(self) -> Path:
        tree = Tree(self.scratch / f"troupe-{self.version}-linux-{platform.machine()}")
        for_release = self.codename == RELEASE_CODENAME
        bundled = bundle_libraries(tree, self.add_programs(tree, "", "site-functions"), for_release)
        needed = symbol_versions.requirements(tree.root)
        needs = f"needs glibc {symbol_versions.newest_glibc(needed)} or later, and libgcc_s"
        if for_release:
            symbol_versions.check_baseline(needed)
        else:
            print(f"note: this tarball {needs}; for glibc 2.34, build it on Debian 12", file=sys.stderr)
        tree.write("README", f"Troupe {self.version} {needs}.\nKeep bin/, lib/ and share/ together.\n"
                   "To try it, run bin/troupe-demo, which starts three nodes and a prompt.\n")
        notices = copyright_file(self.in_programs + bundled)
        tree.write("share/doc/troupe/copyright", notices.replace("/usr/share/common-licenses", "common-licenses"))
        for licence in Path("/usr/share/common-licenses").iterdir():
            tree.copy(f"share/doc/troupe/common-licenses/{licence.name}", licence)
        for document in (CHECKOUT / "CHANGELOG.md", DEBIAN / "troupe.toml", DEBIAN / "troupe.service"):
            tree.copy(f"share/doc/troupe/{document.name}", document)
        return tree.build_tarball(self.scratch, self.timestamp)


def main(node: Path, sdks: list[Path]) -> None:
    os.umask(0o022)
    # dpkg-deb reads this variable too.
    timestamp = int(os.environ.setdefault("SOURCE_DATE_EPOCH", str(int(time.time()))))
    dist = CHECKOUT / "dist"
    dist.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="troupe-package.") as scratch:
        packager = Packager(Path(scratch), timestamp, node)
        files = [packager.programs_deb(), packager.library_deb(), packager.tarball(),
                 pack_chart(CHECKOUT / "deploy/helm/troupe", Path(scratch), packager.version, timestamp), *sdks]
        # Patterns such as dist/troupe_*.deb must not match an earlier version.
        for pattern in ("troupe_*.deb", "libtroupe-dev_*.deb", "troupe-*.tar.gz", "troupe_*.whl", "troupe-*.tgz"):
            for earlier in dist.glob(pattern):
                earlier.unlink()
        sums = "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
        for file in files:
            shutil.move(file, dist)
            print(f"dist/{file.name}")
    (dist / "SHA256SUMS").write_text(sums)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: package.py NODE [SDK_PACKAGE...]")
    try:
        main(Path(sys.argv[1]).absolute(), [Path(each) for each in sys.argv[2:]])
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")
