"""What Git knows about the work tree in the current directory."""

import contextlib
import os
import shutil
import subprocess
import tempfile

# A clone of the main branch cannot tell how many of its commits were pushed together.
RECENT_COMMITS = 40


def git(*arguments: str, **environment: str) -> str | None:
    """Returns Git's output, or None if it fails or this is no checkout."""
    # A source archive may be unpacked inside another repository.
    if not os.path.exists(".git") or not shutil.which("git"):
        return None
    done = subprocess.run(["git", *arguments], env=os.environ | environment, capture_output=True)
    return None if done.returncode else os.fsdecode(done.stdout).strip()


def describe_commit() -> str:
    """HEAD's short ID, with "-dirty" if the work tree differs from it."""
    return git("describe", "--always", "--abbrev=10", "--dirty", "--exclude=*") or "unknown"


def base_commit() -> str | None:
    """Where the branch left origin/main, or RECENT_COMMITS back if that is HEAD or unknown. None without history."""
    base = git("merge-base", "HEAD", "origin/main")
    if base and base != git("rev-parse", "HEAD"):
        return base
    earlier = git("rev-list", "--first-parent", "--skip=1", f"--max-count={RECENT_COMMITS}", "HEAD")
    return earlier.split()[-1] if earlier else None


def changed_since(commit: str, *paths: str) -> set[str] | None:
    """The files that differ from `commit`, with uncommitted and new ones. None if Git cannot tell."""
    changed = git("diff", "--name-only", "--no-renames", "-z", commit, "--", *paths)
    new = git("ls-files", "--others", "--exclude-standard", "-z", "--", *paths)
    return None if changed is None or new is None else set((changed + new).split("\0")) - {""}


def write_tree() -> str | None:
    """Stores the work tree, with uncommitted and new files, as a tree object. Returns its ID."""
    with tempfile.TemporaryDirectory() as scratch:
        index = f"{scratch}/index"
        with contextlib.suppress(FileNotFoundError):
            shutil.copy2(git("rev-parse", "--git-path", "index") or "", index)
        return None if git("add", "--all", GIT_INDEX_FILE=index) is None else git("write-tree", GIT_INDEX_FILE=index)
