"""The directory that becomes a .deb or a tarball."""

import gzip
import hashlib
from pathlib import Path

from host import output_of


class Tree:
    def __init__(self, root: Path) -> None:
        self.root = root

    def path(self, name: str) -> Path:
        """Creates the directories that lead to the file."""
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def write(self, name: str, content: str | bytes, executable: bool = False) -> Path:
        """Compresses the content if the name ends with .gz."""
        data = content.encode() if isinstance(content, str) else content
        path = self.path(name)
        path.write_bytes(gzip.compress(data, mtime=0) if name.endswith(".gz") else data)
        path.chmod(0o755 if executable else 0o644)
        return path

    def copy(self, name: str, source: Path, executable: bool = False) -> Path:
        return self.write(name, source.read_bytes(), executable)

    def build_deb(self, directory: Path, fields: dict[str, str]) -> Path:
        files = {
            str(path.relative_to(self.root)): path
            for path in sorted(self.root.rglob("*"))
            if path.is_file() and not path.is_symlink() and path.parent != self.root / "DEBIAN"
        }
        conffiles = [name for name in files if name.startswith("etc/")]
        if conffiles:
            self.write("DEBIAN/conffiles", "".join(f"/{name}\n" for name in conffiles))
        sums = {name: hashlib.md5(path.read_bytes()).hexdigest() for name, path in files.items()}
        self.write("DEBIAN/md5sums", "".join(f"{sums[name]}  {name}\n" for name in files if name not in conffiles))
        fields = {"Installed-Size": str(sum(path.stat().st_size // 1024 + 1 for path in files.values())), **fields}
        self.write("DEBIAN/control", "".join(f"{name}: {value}\n" for name, value in fields.items()))
        deb = directory / "{Package}_{Version}_{Architecture}.deb".format_map(fields)
        output_of("dpkg-deb", "--root-owner-group", "-Zxz", "-z1", "--build", self.root, deb)
        return deb

    def build_tarball(self, directory: Path, timestamp: int) -> Path:
        tarball = directory / f"{self.root.name}.tar.gz"
        output_of("tar", "--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
                  f"--mtime=@{timestamp}", f"--file={tarball}", f"--directory={self.root.parent}", self.root.name)
        return tarball
