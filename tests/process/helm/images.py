"""Writes images in the format of `docker save`, without a container engine.

Troupe's image has the user, the directories and the entry point of deploy/Dockerfile, but this machine's libraries, and
only the few programs that the chart and the manual use.
"""

import hashlib
import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

REPOSITORY = "registry.example.com/troupe"
UTILITIES = "bash cat du gzip ls sh sleep tar test".split()
# The first process of each pod's sandbox.
PAUSE = """
#include <signal.h>
#include <unistd.h>
static void Exit(int number) { _exit(0); }
int main(void) {
  signal(SIGINT, Exit);
  signal(SIGTERM, Exit);
  signal(SIGCHLD, SIG_IGN);
  for (;;) pause();
}
"""


def output_of(*command: str | Path, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def pack(root: Path, archive: Path, names: list[str], config: dict[str, object]) -> None:
    with tempfile.TemporaryDirectory(dir=archive.parent) as scratch:
        layer = Path(scratch, "layer.tar")
        output_of("tar", "--create", "--numeric-owner", f"--file={layer}", f"--directory={root}", ".")
        with layer.open("rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        Path(scratch, "config.json").write_text(json.dumps({
            "os": "linux", "architecture": output_of("dpkg", "--print-architecture").strip(), "config": config,
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
        }))
        Path(scratch, "manifest.json").write_text(
            json.dumps([{"Config": "config.json", "RepoTags": names, "Layers": [layer.name]}]))
        output_of("tar", "--create", f"--file={archive}", f"--directory={scratch}", "manifest.json", "config.json",
                  layer.name)
    shutil.rmtree(root)


def write_pause_image(archive: Path) -> None:
    root = archive.with_suffix(".root")
    root.mkdir()
    output_of("gcc", "-static", "-Os", "-s", "-o", root / "pause", "-x", "c", "-", stdin=PAUSE)
    pack(root, archive, ["registry.example.com/pause:1"], {"User": "65535:65535", "Entrypoint": ["/pause"]})


def write_troupe_image(archive: Path, tags: list[str], programs: list[Path]) -> None:
    root = archive.with_suffix(".root")
    for name in "bin", "lib", "lib64":
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for program in *programs, *(Path("/usr/bin", name) for name in UTILITIES):
        output_of("strip", "-o", root / "usr/bin" / program.name, program)
        (root / "usr/bin" / program.name).chmod(0o755)
        for library in map(Path, re.findall(r"(/\S+) \(0x", output_of("ldd", program))):
            # Those of Bazel's output tree go where the loader looks by default.
            copy = root / (library.relative_to("/") if library.parts[1].startswith("lib") else f"lib/{library.name}")
            if not copy.exists():
                output_of("install", "-D", library, copy)
    output_of("install", "-D", "/usr/share/zoneinfo/UTC", root / "usr/share/zoneinfo/UTC")
    output_of("install", "-d", "--mode=1777", root / "tmp")
    output_of("install", "-d", "--owner=10001", "--group=10001", root / "var/lib/troupe", root / "etc/troupe/tls")
    (root / "etc/passwd").write_text("troupe:x:10001:10001::/var/lib/troupe:/usr/sbin/nologin\n")
    (root / "etc/group").write_text("troupe:x:10001:\n")
    (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
    pack(root, archive, [f"{REPOSITORY}:{tag}" for tag in tags], {
        "User": "10001:10001", "WorkingDir": "/var/lib/troupe", "Entrypoint": ["troupe-node"],
        "Env": ["PATH=/usr/bin", "TROUPE_DATA_DIR=/var/lib/troupe"],
    })
