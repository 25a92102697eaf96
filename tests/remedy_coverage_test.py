"""Fails when a remedy names a command that no case of tests/process/cluster/remedies_test.py runs.

It looks at each string that has a command, in each source file that sets or prints a remedy. A case claims one such
string by passing a part of it to `self.remedy`.
"""

import ast
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
CASES = "tests/process/cluster/remedies_test.py"
HAS_REMEDIES = re.compile(r"\.remedy\b|set_remedy|_remedies\.h|\bProblem\b")
EXEMPT = [
    "while the node still runs",  # tests/process/mishaps/mishaps_test.py runs it
    "troupe pool quota POOL SIZE",  # likewise
    "on that node's directory alone",  # tests/process/cluster/two_nodes_test.py runs it
    "on their directories, and start them again",  # likewise
    "--again` with that backup, unless",  # tests/process/backup/restore_test.py runs it
    "troupe restore --abandon",  # likewise, with the other command of that remedy
    "can take its replicas, and run",  # only in the log: status prints LostNodeRemedy instead
    "remove those that are no longer used",  # an error for a worker, which status never prints
    "already in use with durable state",  # likewise
]


def strings_with_commands(source):
    # Literals with one variable between them count as one string, as in StrCat("run `troupe forget ", name, "`").
    source = re.sub(r'"\s*[,+]\s*\w+\s*[,+]\s*"', "NAME", source)
    for run in re.findall(r"""//.*|'\\?.'|((?:"(?:[^"\\\n]|\\.)*"\s*)+)""", source):
        text = re.sub(r'"\s+"', "", run.strip())
        if re.search(r"\btroupe(-node)? ", text):
            yield text


def printed_strings():
    paths = [path for layer in ("cluster", "kvstore", "durable", "server") for path in (ROOT / layer).rglob("*.[ch]*")]
    for path in [*paths, ROOT / "apps/cli/commands/cluster/run_cluster.cc"]:
        source = path.read_text()
        if not re.search("test|banner", path.name) and HAS_REMEDIES.search(source):
            yield from ((path.relative_to(ROOT), text) for text in strings_with_commands(source))


def claimed_parts():
    for call in ast.walk(ast.parse((ROOT / CASES).read_text())):
        if isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "remedy":
            yield from (part.value for part in call.args)


def objections(strings, parts):
    for path, text in strings:
        if not any(part in text for part in parts):
            yield f"{path}: no case of {CASES} follows {text}"
    for part in parts:
        if (count := sum(part in text for _, text in strings)) != 1:
            yield f"{part!r} must be part of exactly one remedy, not of {count}"


if __name__ == "__main__":
    planted = [("new.cc", text) for text in strings_with_commands('.remedy = "run `troupe "\n  "fix`"')]
    assert list(objections(planted, [])), "an untested remedy was not detected"
    sys.exit("\n".join(objections(list(printed_strings()), {*claimed_parts(), *EXEMPT})) or None)
