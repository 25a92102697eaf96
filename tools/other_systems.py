"""./run long systems, which builds the actor library for Windows and macOS, and runs its tests under Wine."""

import os

from job import CORES, Job

BUILD_PROGRESS = r"^\[ *\d+%\]"


def cross_compile(job: Job, system: str, toolchain: str, sources: str, *, target: str, environment: list[str]) -> bool:
    """Builds a target of tests/platforms in .troupe/SYSTEM, where a later run finds the objects again."""
    directory = f".troupe/{system}"
    configure = [
        "cmake", "-S", "tests/platforms", "-B", directory, "--toolchain", os.path.abspath(f"tools/cross/{toolchain}"),
        "-DCMAKE_CXX_FLAGS=-O1", f"-DABSEIL_SOURCES={sources}/abseil", f"-DGLOG_SOURCES={sources}/glog",
        "-DGOOGLETEST_SOURCES=/usr/src/googletest"]
    build = ["cmake", "--build", directory, "--parallel", str(CORES), "--target", target]
    return (job.check(f"{system}.configure", *environment, *configure, cases=0)
            and job.check(f"{system}.build", *environment, *build, progress=BUILD_PROGRESS))


def windows(job: Job, sources: str) -> None:
    wine = [f"WINEPREFIX={os.path.abspath('.troupe/wine')}", "WINEDEBUG=-all"]
    with job.line("windows", "the library, its tests and two examples compile with MinGW"):
        if not cross_compile(job, "windows", "mingw.cmake", sources, target="all", environment=wine):
            return
    with job.line("wine", "the tests and the examples pass under Wine"):
        job.check("wine", *wine, "ctest", "--test-dir", ".troupe/windows", "--output-on-failure",
                  progress=r"^ *\d+/\d+ Test")


def macos(job: Job, sources: str) -> None:
    if not (venv := job.install("zig", "tools/lint_venv.sh", f"{job.cache}/zig", "tools/cross/requirements.txt")):
        return
    zig = [f"ZIG_PYTHON={venv}/bin/python", f"ZIG_GLOBAL_CACHE_DIR={os.path.abspath('.troupe/zig')}"]
    with job.line("macos", "the library and the testkit compile for arm64 with Zig"):
        cross_compile(job, "macos", "zig.cmake", sources, target="troupe_libraries", environment=zig)


def check(job: Job) -> None:
    if sources := job.install("sources", "tools/cross/sources.sh", f"{job.cache}/cross",
                              needs="apt repositories that offer sources"):
        windows(job, sources)
        macos(job, sources)
