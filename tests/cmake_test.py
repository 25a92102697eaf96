#!/usr/bin/python3
"""Builds the CMake project of docs/guides/actors.md, which fetches a snapshot of the work tree from a Git URL."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parent.parent
PROJECT, TESTS = re.findall(r"```cmake\n(.*?)```", (CHECKOUT / "docs/guides/actors.md").read_text(), re.DOTALL)
JOBS = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or str(len(os.sched_getaffinity(0)))
STRICT_WARNINGS = "add_compile_options(-Wall -Wextra -Wconversion -Werror)"
# The examples use only a part of the library. This has all patterns' headers, and every object must link.
WHOLE_LIBRARY = """
add_executable(whole whole.cc)
target_link_libraries(whole PRIVATE -Wl,--whole-archive $<TARGET_FILE:Troupe::actor> -Wl,--no-whole-archive
                      Troupe::testkit)
"""


def run(*command, fails=False):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if bool(done.returncode) != fails:
        raise AssertionError(f"{' '.join(map(str, command))} exited with {done.returncode}:\n{done.stdout}")
    return done.stdout


class ProjectTest(unittest.TestCase):
    cmake = "/usr/bin/cmake"

    @classmethod
    def setUpClass(cls):
        cls.repository = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        git = ["env", "GIT_CONFIG_GLOBAL=/dev/null", "git", "-C", CHECKOUT, f"--git-dir={cls.repository}"]
        run(*git, "init", "--bare", "--initial-branch=main")
        run(*git, "--work-tree=.", "add", "--all")
        run(*git, "--work-tree=.", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-mSnapshot")

    def setUp(self):
        self.source = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cmake project ")))
        self.build = self.source / "build"
        examples = CHECKOUT / "apps/examples"
        (self.source / "apps/examples").mkdir(parents=True)
        shutil.copy(examples / "shop.h", self.source / "apps/examples")
        for name in ("greeter.cc", "shop_test.cc"):
            shutil.copy(examples / name, self.source)

    def configure(self, *flags, before="", after="", fails=False):
        """Adds code before and after Troupe to the guide's project. Returns CMake's output, on one line."""
        project, urls = re.subn(r"file://\S+", self.repository.as_uri(), PROJECT)
        self.assertEqual(urls, 1)
        start = project.index("include(FetchContent)")
        (self.source / "CMakeLists.txt").write_text("\n".join([project[:start], before, project[start:], after]))
        output = run(self.cmake, "-S", self.source, "-B", self.build, "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", *flags,
                     fails=fails)
        return " ".join(output.split())

    def compile_command(self, name):
        entries = json.loads((self.build / "compile_commands.json").read_text())
        [command] = [entry["command"] for entry in entries if Path(entry["file"]).name == name]
        return command

    def assert_builds_and_runs(self, prefix, *flags):
        patterns = sorted(path.relative_to(CHECKOUT) for path in CHECKOUT.glob("actor/patterns/*.h"))
        headers = ["troupe/actor.h", "troupe/testkit.h", *patterns]
        (self.source / "whole.cc").write_text("".join(f'#include "{header}"\n' for header in headers))
        self.configure(*flags, before=STRICT_WARNINGS, after=TESTS + WHOLE_LIBRARY)
        for package in ("absl", "glog", "GTest"):
            self.assertIn(f"\n{package}_DIR:PATH={prefix}/lib/", (self.build / "CMakeCache.txt").read_text())
        run(self.cmake, "--build", self.build, "--parallel", JOBS)
        self.assertEqual(run(self.build / "greeter"), "Hello, Cinema!\n")
        self.assertIn("OK ] CartTest.ReleasesItsItemsWhenAbandoned", run(self.build / "shop_test"))


class DebianTest(ProjectTest):
    def test_the_examples_build_and_run(self):
        self.assert_builds_and_runs("/usr")


class CondaForgeTest(ProjectTest):
    def test_the_examples_build_and_run_with_the_latest_cmake_and_libraries(self):
        prefix = Path(self.enterContext(tempfile.TemporaryDirectory()), "conda")
        run("micromamba", "create", "--yes", "--prefix", prefix, "--override-channels", "--channel", "conda-forge",
            "cmake", "libabseil", "glog", "gtest")
        self.cmake = prefix / "bin/cmake"
        self.assert_builds_and_runs(prefix, f"-DCMAKE_PREFIX_PATH={prefix}",
                                    f"-DCMAKE_EXE_LINKER_FLAGS=-L{prefix}/lib -Wl,-rpath,{prefix}/lib")


class SubprojectTest(ProjectTest):
    """These cases only configure."""

    def test_the_parents_flags_stay_as_they_are(self):
        (self.source / "other.cc").touch()
        self.configure("-DBUILD_SHARED_LIBS=ON", after="add_executable(other other.cc)")
        self.assertRegex(self.compile_command("other.cc"), r"^\S+ +-o ")
        self.assertNotRegex(self.compile_command("greeter.cc"), r" -[wWOf]")
        self.assertIn(" -fPIC ", self.compile_command("testkit.cc"))

    def test_the_parents_libraries_are_used(self):
        libraries = {"absl": "status", "glog": "glog", "GTest": "gtest"}
        before = "".join(f"""
            find_package({package} CONFIG REQUIRED)
            target_compile_definitions({package}::{target} INTERFACE PARENTS_{package})
            file(WRITE "${{CMAKE_BINARY_DIR}}/{package}Config.cmake" "message(FATAL_ERROR searched-again)")
            set({package}_DIR "${{CMAKE_BINARY_DIR}}")
            """ for package, target in libraries.items())
        self.configure(before=before, after=TESTS)
        for package in libraries:
            self.assertIn(f"-DPARENTS_{package}", self.compile_command("testkit.cc"))

    def test_only_the_testkit_needs_googletest(self):
        self.configure("-DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON")
        self.assertIn("it needs GoogleTest", self.configure(after=TESTS, fails=True))

    def test_errors_say_what_is_needed(self):
        for before, message in (
            ("set(CMAKE_DISABLE_FIND_PACKAGE_absl ON)", "libabsl-dev"),
            ("add_library(absl::base INTERFACE IMPORTED)", "Abseil 20220623 or later"),
            ("set(CMAKE_DISABLE_FIND_PACKAGE_glog ON)", "libgoogle-glog-dev"),
            ("set(CMAKE_SYSTEM_NAME Windows)", "MSVC is not supported"),
            ("set(CMAKE_SYSTEM_NAME Darwin)\nset(CMAKE_OSX_DEPLOYMENT_TARGET 13.0)", "macOS 14.4 or later"),
            (f'include("{CHECKOUT}/deploy/library/TroupeConfig.cmake")', "not both"),
        ):
            with self.subTest(before):
                self.assertIn(message, self.configure(before=before, fails=True))


if __name__ == "__main__":
    unittest.main()
