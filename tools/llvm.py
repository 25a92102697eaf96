"""Finds LLVM's programs, whose names end with their version."""

import shutil

VERSIONS = (22, 21, 20, 19)  # as llvm_versions in packages.sh


def newest(program: str) -> str:
    """The name of the newest installed version of `program`, or of the preferred one if none is installed."""
    names = [f"{program}-{version}" for version in VERSIONS]
    return next(filter(shutil.which, names), names[0])
