"""Other local users cannot read a node's files, even if they can enter its data directory."""

import stat
from pathlib import Path

import claims
import node
from troupe.kv.v1 import kv_pb2


class FileModesTest(node.NodeTest):
    def test_all_new_files_are_private(self):
        n1 = self.node()
        directory = Path(n1.data_dir)
        (directory / "log").mkdir(mode=0o755, parents=True)
        n1.start(umask=0o022)
        n1.kv.Set(kv_pb2.SetRequest(key=b"password", value=b"secret"), timeout=node.DEADLINE)
        n1.stop()
        files = [path for path in directory.rglob("*") if path.is_file()]
        self.assertLessEqual({".log", ".sst", ".mark"}, {path.suffix for path in files})
        self.assertEqual([path for path in files if stat.S_IMODE(path.stat().st_mode) != 0o600], [])


if __name__ == "__main__":
    claims.main()
