#!/usr/bin/python3
"""Tests release.sh, with stand-ins for docker and gh."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

RELEASE = Path(__file__).resolve().with_name("release.sh")
DOCKER = """
case $1 in
  buildx) for word; do [[ $word != --build-context=build=* ]] || cp -r "${word#*build=}" context; done ;;
  run) cat context/src/dist/*.deb ;;
  save) echo layers ;;
esac
"""
# An image is a file in images/ or registry/, and a multi-architecture image is its parts, one after the other.
DOCKER_WITH_REGISTRY = """
set -e
mkdir -p images registry
case $1 in
  load) cp "${2#--input=}" images/troupe:1.2.3 ;;
  tag) cp "images/$2" "images/${3//\\//_}" ;;
  login) echo "${@:2} $(cat)" >login ;;
  push) [[ -e login && ! -e outage ]] && cp "images/${2//\\//_}" registry ;;
  buildx) set -- "${@//\\//_}"; cd registry; cat "${@:5}" >"${4#--tag=}" ;;
esac
"""
GH_WITH_RELEASE = """
case $2 in
  view) [[ -e draft ]] && echo true || echo false ;;
  download) for word in "${@:5}"; do cp release/${word#--pattern=} "${4#--dir=}"; done ;;
esac
"""
GH = """echo "${@:1:5}" >gh.call; mkdir uploaded; for word; do [[ ! -f $word ]] || cp "$word" uploaded; done"""


class ReleaseTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "VERSION").write_text("1.2.3\n")
        self.stand_in("tools/version.py", "")
        self.stand_in("bin/dpkg", "echo arm64")
        self.stand_in("bin/docker", DOCKER)
        self.stand_in("bin/gh", GH)

    def stand_in(self, name, script):
        file = self.root / name
        file.parent.mkdir(exist_ok=True)
        file.write_text("#!/bin/bash\n" + script)
        file.chmod(0o755)

    def packages(self, directory, files):
        (self.root / directory).mkdir()
        for name, text in files.items():
            (self.root / directory / name).write_text(text)
        (self.root / directory / "SHA256SUMS").write_text(self.sha256sum(directory, *files))

    def sha256sum(self, directory, *arguments):
        return subprocess.check_output(["sha256sum", *arguments], cwd=self.root / directory, text=True)

    def release(self, status, *arguments):
        done = subprocess.run([RELEASE, *arguments], cwd=self.root, text=True, capture_output=True, check=False,
                              env={"PATH": f"{self.root}/bin:{os.environ['PATH']}", "GH_REPO": "Owner/Troupe",
                                   "GH_TOKEN": "secret", "GITHUB_ACTOR": "user"})
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr

    def test_only_the_tag_of_the_version_is_accepted(self):
        self.release(0, "check", "v1.2.3")
        for tag in ("", "1.2.3", "v1.2.4", "v1.2.3-rc1", "v*", "v$(touch${IFS}ran)", "clients/go/v1.2.3"):
            for step in ("check", "image", "draft", "push"):
                self.assertIn("but VERSION has 1.2.3", self.release(1, step, tag))
        self.assertFalse((self.root / "ran").exists())

    def test_a_development_version_or_an_outdated_file_is_refused(self):
        self.stand_in("tools/version.py", "exit 1")
        self.release(1, "check", "v1.2.3")
        (self.root / "VERSION").write_text("1.2.3-dev\n")
        self.assertIn("is not a release", self.release(1, "check", "v1.2.3-dev"))

    def test_the_image_is_built_from_the_packages_and_gets_a_checksum(self):
        self.packages("dist", {"troupe.deb": "troupe-node 1.2.3"})
        self.release(0, "image", "v1.2.3")
        self.assertEqual(self.sha256sum("dist", "--check", "SHA256SUMS"),
                         "troupe.deb: OK\ntroupe-1.2.3-image-arm64.tar.gz: OK\n")

    def test_an_image_with_another_version_is_refused(self):
        self.packages("dist", {"troupe.deb": "troupe-node 11.2.3"})
        self.assertIn("does not report 1.2.3", self.release(1, "image", "v1.2.3"))

    def test_the_draft_has_each_file_once_and_one_list_of_checksums(self):
        self.packages("amd64", {"amd64.deb": "a", "sdk.whl": "b"})
        self.packages("arm64", {"arm64.deb": "c", "sdk.whl": "d"})
        self.release(0, "draft", "v1.2.3", "amd64", "arm64")
        self.assertEqual((self.root / "gh.call").read_text(), "release create v1.2.3 --draft --verify-tag\n")
        self.assertEqual(self.sha256sum("uploaded", "--check", "SHA256SUMS"),
                         "amd64.deb: OK\narm64.deb: OK\nsdk.whl: OK\n")

    def test_nothing_is_uploaded_if_a_file_is_damaged(self):
        self.packages("amd64", {"amd64.deb": "a"})
        (self.root / "amd64/amd64.deb").write_text("damaged")
        self.release(1, "draft", "v1.2.3", "amd64")
        self.assertFalse((self.root / "gh.call").exists())

    def publish(self, *architectures: str) -> None:
        self.stand_in("bin/docker", DOCKER_WITH_REGISTRY)
        self.stand_in("bin/gh", GH_WITH_RELEASE)
        images = {f"troupe-1.2.3-image-{name}.tar.gz": f"[{name}]" for name in architectures}
        self.packages("release", {"troupe.deb": "a", **images})

    def registry(self) -> dict[str, str]:
        return {file.name.replace("_", "/"): file.read_text() for file in self.root.glob("registry/*")}

    def test_a_published_release_is_pushed_as_one_image_for_both_architectures(self) -> None:
        self.publish("amd64", "arm64")
        self.release(0, "push", "v1.2.3")
        name = "ghcr.io/owner/troupe:1.2.3"
        self.assertEqual(self.registry(),
                         {name: "[amd64][arm64]", f"{name}-amd64": "[amd64]", f"{name}-arm64": "[arm64]"})
        self.assertEqual((self.root / "login").read_text(), "--username=user --password-stdin ghcr.io secret\n")

    def test_a_draft_is_not_pushed(self) -> None:
        self.publish("amd64", "arm64")
        (self.root / "draft").touch()
        self.assertIn("is not published", self.release(1, "push", "v1.2.3"))
        self.assertEqual(self.registry(), {})

    def test_nothing_is_pushed_if_an_image_is_missing_or_not_in_the_checksums(self) -> None:
        self.publish("amd64")
        self.assertIn("lacks troupe-1.2.3-image-arm64.tar.gz", self.release(1, "push", "v1.2.3"))
        (self.root / "release/troupe-1.2.3-image-arm64.tar.gz").write_text("unlisted")
        self.release(1, "push", "v1.2.3")
        self.assertEqual(self.registry(), {})

    def test_nothing_is_pushed_if_an_image_is_damaged(self) -> None:
        self.publish("amd64", "arm64")
        (self.root / "release/troupe-1.2.3-image-arm64.tar.gz").write_text("damaged")
        self.assertIn("differs from SHA256SUMS", self.release(1, "push", "v1.2.3"))
        self.assertEqual(self.registry(), {})

    def test_a_push_that_failed_can_be_repeated(self) -> None:
        self.publish("amd64", "arm64")
        (self.root / "outage").touch()
        self.release(1, "push", "v1.2.3")
        (self.root / "outage").unlink()
        self.release(0, "push", "v1.2.3")
        self.assertEqual(len(self.registry()), 3)


if __name__ == "__main__":
    unittest.main()
