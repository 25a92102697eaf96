"""The program troupe-demo, which is the script that ./run demo runs."""

from pathlib import Path

from tree import Tree


def add_demo(tree: Tree, prefix: str, tools: Path) -> Path:
    """Adds the scripts from the directory `tools`, and returns the program. It finds bin/ from its own place."""
    for name in ("demo.sh", "demo_nodes.sh"):
        tree.copy(f"{prefix}share/troupe/{name}", tools / name, executable=True)
    tree.copy(f"{prefix}share/troupe/output.sh", tools / "output.sh")
    program = tree.path(f"{prefix}bin/troupe-demo")
    program.symlink_to("../share/troupe/demo.sh")
    return program
