"""What the packages take from the build machine: its libraries, and their versions and licences."""

import dataclasses
import re
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path


def output_of(*command: str | Path, cwd: Path | None = None, stdin: str = "") -> str:
    return subprocess.run(command, cwd=cwd, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


@dataclasses.dataclass(frozen=True, order=True)
class DebianPackage:
    name: str
    source: str
    source_version: str
    upstream_version: str

    def copyright(self) -> str:
        return Path("/usr/share/doc", self.name, "copyright").read_text()


def installed(name: str) -> DebianPackage:
    fields = "${Package} ${source:Package} ${source:Version} ${Version}"
    package, source, source_version, version = output_of("dpkg-query", "--show", f"--showformat={fields}", name).split()
    return DebianPackage(package, source, source_version, version.rsplit("-", 1)[0])


def owners(files: Iterable[Path]) -> list[DebianPackage]:
    """The packages that installed the files."""
    # /lib is a link to /usr/lib, and dpkg knows each file under only one of the two.
    patterns = {"*" + str(file.parent.resolve() / file.name).removeprefix("/usr") for file in files}
    lines = output_of("dpkg-query", "--search", *sorted(patterns)).splitlines()
    return sorted(map(installed, {line.partition(": ")[0] for line in lines}))


def library_file(name: str) -> Path | None:
    """The file of that name that the linker would use."""
    path = Path(output_of("g++", f"-print-file-name={name}").strip())
    return path if path.is_absolute() else None


def shared_libraries(programs: Iterable[Path]) -> list[Path]:
    """All that the programs load, directly or not, except the parts of glibc."""
    loaded = {Path(path) for path in re.findall(r"=> (/\S+)", output_of("ldd", *programs))}
    return sorted(library for library in loaded if owners([library.resolve()])[0].source != "glibc")


def shared_library_depends(programs: Iterable[Path]) -> str:
    """The value of a Depends field that provides the programs' shared libraries."""
    with tempfile.TemporaryDirectory() as directory:
        # dpkg-shlibdeps insists on a source package.
        Path(directory, "debian").mkdir()
        Path(directory, "debian/control").touch()
        variable = output_of("dpkg-shlibdeps", "-O", "--warnings=0", *programs, cwd=Path(directory))
    return variable.strip().removeprefix("shlibs:Depends=")
