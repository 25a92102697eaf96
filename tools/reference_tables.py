#!/usr/bin/python3
"""Generates the manual's tables of commands, settings and metrics from the built programs.

Run it from the top of the tree. A table stands between the lines <!-- generated: PATTERN... --> and <!-- end -->, and
gets the rows whose keys match the glob patterns. Every row must be in exactly one table of its page. A key is:

  cli.md            a group of commands in `troupe help`, or OPTIONS or ENVIRONMENT
  configuration.md  a help page of troupe-node: general, or the TOPIC of --help=TOPIC
  metrics.md        a metric's name

To change a row, edit the help text in the code, build, and run this with --write.
"""

import argparse
import difflib
import fnmatch
import http.client
import re
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

TIMEOUT_SECONDS = 60
FLAG = r"--[a-z][a-z-]*"
TABLE = re.compile(r"^(<!-- generated: ([^\n]*) -->\n).*?^(<!-- end -->)$", re.MULTILINE | re.DOTALL)
METRICS_SOURCES = [Path(f"server/http/{name}.cc") for name in ("metrics", "metrics_actors", "metrics_store")]
# The labels of the metrics that need a failure, a second node, a backup, a keyspace, a topic or a workflow. Their help
# is read from METRICS_SOURCES.
RARE_METRICS = {
    "troupe_actor_dead_letters_total": {"name", "reason"},
    **{f"troupe_backup_{n}_seconds": set[str]() for n in ("age", "interval")},
    **{f"troupe_keyspace_{n}": {"keyspace", "shard"} for n in ("bytes", "closed", "leases", "quota_bytes", "revision")},
    "troupe_placement_missing_bytes": {"member", "work"},
    "troupe_problem_active": {"subject"},
    "troupe_raft_paced_follower": {"member"},
    "troupe_replica_history_bytes": {"shard"},
    "troupe_shard_stalled": {"shard"},
    "troupe_swim_round_trip_seconds": {"member"},
    **{f"troupe_topic_consumer_{n}": {"consumer", "topic"} for n in ("lag", "lost_messages", "near_retention")},
    "troupe_warning_active": {"subject"},
    "troupe_workflow_ended_runs_total": {"status", "type"},
}


class Row(NamedTuple):
    key: str
    heading: str
    terms: list[str]
    meaning: str


def output_of(program: Path, *arguments: str, directory: Path | None = None) -> str:
    # The empty environment keeps the caller's TROUPE_* variables out.
    done = subprocess.run(
        [program, *arguments], cwd=directory, env={}, capture_output=True, text=True, timeout=TIMEOUT_SECONDS
    )
    if done.returncode != 0:
        raise ValueError(f"{program.name} {shlex.join(arguments)} exited with {done.returncode}: {done.stderr}")
    return done.stdout


def find(pattern: str, text: str) -> list[re.Match[str]]:
    """Returns all matches. There must be one, or a change of format would silently empty a table."""
    matches = list(re.finditer(pattern, text, re.MULTILINE))
    if not matches:
        raise ValueError(f"nothing matches {pattern} in: {text[:200]!r}")
    return matches


def require(names: Iterable[str], terms: Iterable[str]) -> None:
    """Fails unless each name is a word in one of the terms."""
    missing = set(names) - set(re.findall(r"[\w-]+", " ".join(terms)))
    if missing:
        raise ValueError(f"found no description of {', '.join(sorted(missing))}")


def command_rows(group: str, entry: str) -> Iterator[Row]:
    """Yields a row for one command of the man page, and one for each line that describes a subcommand."""
    usage, summary = find(r"\A\\fB(.*)\\fR\n(.*)", entry)[0].groups()
    name = usage.split()[0]
    flags = re.findall(r"^\.TP\n\\fB(--.*)\\fR$", entry, re.MULTILINE)
    usage = usage.replace("[--FLAG...]", " ".join(f"[{flag}]" for flag in flags if flag not in usage.split()))
    require((flag.split("=")[0] for flag in flags), [usage])
    yield Row(group, "Command", usage.split(", or: "), summary)
    subcommands = find(rf"^({name} .*?)  +(.)(.*)", entry) if "SUBCOMMAND" in usage and name != "help" else []
    for line in subcommands:
        yield Row(group, "Command", line[1].split(", "), f"{line[2].upper()}{line[3]}.")


def cli_rows(programs: Path) -> list[Row]:
    man_page = output_of(programs / "troupe", "help", "--man").replace(r"\-", "-").replace(r"\(aq", "'")
    rows: list[Row] = []
    for key, heading in ("OPTIONS", "Flag"), ("ENVIRONMENT", "Variable"):
        section = find(rf"^\.SH {key}\n((?:.*\n)*?)\.SH", man_page)[0][1]
        rows += (Row(key, heading, item[1].split(", "), item[2]) for item in find(r"^\\fB(.*)\\fR\n(.*)", section))
    for group in find(r"^\.SS (.*)\n((?:(?!\.S[SH] ).*\n)*)", man_page):
        for entry in re.split(r"^\.TP\n(?=\\fB[a-z])", group[2], flags=re.MULTILINE)[1:]:
            rows += command_rows(group[1], entry)

    # The completion script is a second list of the same commands and flags.
    script = output_of(programs / "troupe", "completion", "fish")
    commands = [term.split()[0] for row in rows if row.heading == "Command" for term in row.terms]
    require((match[1] for match in find(r"-n 'test -z [^']*' -a (\S+)", script)), commands)
    global_flags = find(r"^complete -c troupe(?: -n 'test -z [^']*')? -l (\S+)", script)
    require((f"--{match[1]}" for match in global_flags), (t for row in rows if row.key == "OPTIONS" for t in row.terms))
    for match in find(r"= (\S+)' -l (\S+)", script):
        require([f"--{match[2]}"], (term for row in rows for term in row.terms if term.split()[0] == match[1]))
    return rows


def setting_rows(programs: Path) -> list[Row]:
    node = programs / "troupe-node"
    pages = {"general": output_of(node, "--help")}
    pages |= {topic[1]: output_of(node, topic[0]) for topic in find(r"(?<=^  )--help=(\w+)", pages["general"])}
    rows = []
    for topic, page in pages.items():
        # An entry is a flag, then a description that may continue on lines that are indented further.
        for entry in find(rf"^  (?!--help)({FLAG}(?:=\S+)?)(.*(?:\n {{8}}.*)*)", page):
            rows.append(Row(topic, "Flag", [entry[1]], " ".join(entry[2].split())))
    settings = find(r"^(\S+) = ", output_of(node, "--print-config"))
    require((f"--{setting[1]}" for setting in settings), (term for row in rows for term in row.terms))
    return rows


def scrape_node(programs: Path, directory: Path, names: set[str]) -> str:
    """Starts a node with TLS, calls a durable actor, and returns /metrics once it has all these names."""
    output_of(programs / "troupe", "certs", ".", "n1", directory=directory)
    flags = "--listen=127.0.0.1:0 --metrics-listen=127.0.0.1:0 --http=off --shards=1 --replicas=1 --disk-reserve=1MiB"
    tls = "--tls-ca=ca.crt --tls-cert=n1.crt --tls-key=n1.key"
    command = [str(programs / "troupe-node"), *flags.split(), "--etcd-listen=127.0.0.1:0", *tls.split()]
    log = directory / "log"
    deadline = time.monotonic() + TIMEOUT_SECONDS
    with log.open("w") as out, subprocess.Popen(command, cwd=directory, env={}, stdout=out, stderr=out) as node:

        def pause(problem: str) -> None:
            if node.poll() is not None or time.monotonic() > deadline:
                raise ValueError(f"{problem}; the node printed:\n{log.read_text()}")
            time.sleep(0.05)

        try:
            while "\nready\n" not in (banner := log.read_text()):
                pause("the node is not ready")
            endpoint = find(r"--endpoint=\S+", banner)[0][0]
            ask = f"--tls-ca=ca.crt --tls-cert=admin.crt --tls-key=admin.key --timeout=50s {endpoint} ask counter:a Add"
            output_of(programs / "troupe", *ask.split(), directory=directory)
            address = find(r"http://(\S+)/metrics", banner)[0][1]
            connection = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)
            while True:
                connection.request("GET", "/metrics")
                page = connection.getresponse().read().decode()
                missing = names - set(re.findall(r"^# TYPE (\w+)", page, re.MULTILINE))
                if not missing:
                    return page
                pause(f"/metrics lacks {', '.join(sorted(missing))}; build the node, or add them to RARE_METRICS")
        finally:
            node.kill()


def metric_row(name: str, labels: set[str], meaning: str) -> Row:
    return Row(name, "Metric", [f"{name}{{{','.join(sorted(labels))}}}" if labels else name], meaning)


def metric_rows(programs: Path) -> list[Row]:
    source = "".join(path.read_text() for path in METRICS_SOURCES)
    names = {name[1] for name in find(r'"((?:troupe|process)_\w*[a-z0-9])"', source)}
    with tempfile.TemporaryDirectory() as directory:
        page = scrape_node(programs, Path(directory), names - RARE_METRICS.keys())
    rows = {}
    for family in find(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)\n((?:[^#].*\n)+)", page):
        name, meaning, kind, samples = family.groups()
        if (kind == "counter") != name.endswith("_total"):
            raise ValueError(f"{name} is a {kind}, but the manual says that only counters end in _total")
        labels = set(re.findall(r'[{,](\w+)="', samples)) - {"le"}
        rows[name] = metric_row(name, labels, f"Histogram. {meaning}" if kind == "histogram" else meaning)
    for name, labels in RARE_METRICS.items():
        rows[name] = metric_row(name, labels, find(rf'"{name}",\s*"([^"]+)",', source)[0][1])
    require(names | {family[1] for family in find(r"^# TYPE (\w+)", page)}, rows)
    return sorted(rows.values())


def markdown(rows: list[Row]) -> str:
    lines = [f"| {rows[0].heading} | Meaning |", "| --- | --- |"]
    for row in rows:
        meaning = re.sub(rf"(?<![\w-])(?:{FLAG}(?:=\w+)?|https?://[\w.:]*\w|\*)", r"`\g<0>`", row.meaning)
        cells = ", ".join(f"`{term}`" for term in row.terms), meaning
        lines.append("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |")
    return "\n".join(lines) + "\n"


def with_tables(text: str, rows: list[Row]) -> str:
    """Returns the page with fresh tables between its markers."""
    placed: list[Row] = []

    def table(marker: re.Match[str]) -> str:
        start = len(placed)
        if "<!-- generated" in marker[0].removeprefix(marker[1]):
            raise ValueError(f"{marker[1].strip()} has no <!-- end -->")
        for pattern in marker[2].split():
            matching = [row for row in rows if fnmatch.fnmatchcase(row.key, pattern)]
            if not matching:
                raise ValueError(f"no row matches {pattern}")
            placed.extend(matching)
        return marker[1] + markdown(placed[start:]) + marker[3]

    text = TABLE.sub(table, text)
    if misplaced := sorted({row.key for row in rows if placed.count(row) != 1}):
        raise ValueError(f"exactly one <!-- generated: PATTERN... --> must match each of: {', '.join(misplaced)}")
    return text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--check", action="store_true", help="fail with a diff if a table is out of date")
    action.add_argument("--write", action="store_true", help="update the pages")
    parser.add_argument("programs", nargs="?", default="bazel-quick-bin/apps", help="the programs' directory")
    arguments = parser.parse_args()

    diff: list[str] = []
    for name, rows_of in ("cli.md", cli_rows), ("configuration.md", setting_rows), ("metrics.md", metric_rows):
        page = Path("docs/reference", name)
        try:
            old = page.read_text(encoding="utf-8")
            new = with_tables(old, rows_of(Path(arguments.programs).resolve()))
        except (ValueError, OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"{page}: {error}")
        if arguments.check:
            diff += difflib.unified_diff(old.splitlines(True), new.splitlines(True), str(page), "generated", n=0)
        elif new != old:
            page.write_text(new, encoding="utf-8")
            print(f"updated {page}")
    if diff:
        print(f"The tables are out of date. Run: tools/reference_tables.py --write {shlex.quote(arguments.programs)}")
        sys.stdout.writelines(diff)
    return 1 if diff else 0


if __name__ == "__main__":
    sys.exit(main())
