"""Makes the man pages troupe-node(1) and troupe-demo(1) from the programs' help, so that they cannot disagree."""

import re
from pathlib import Path

from host import output_of

OPTION = re.compile(r"(--\S+(?:, --?\S+)*)(?: {2,}(\S.*))?")

NODE_SYNOPSIS = r""".SH NAME
troupe\-node \- run a node of a Troupe cluster
.SH SYNOPSIS
.B troupe\-node
.RI [ FLAG ...]
.br
.B troupe\-node recover
.RI [ ARG ...]
"""

NODE_FOOTER = r""".SH FILES
.TP
.I /etc/troupe/troupe.toml
The settings of the systemd service.
.TP
.I /var/lib/troupe
Its data directory.
.SH SEE ALSO
.BR troupe (1)
"""

DEMO_NAME = r""".SH NAME
troupe\-demo \- try a Troupe cluster of three nodes
"""

DEMO_FOOTER = r""".SH SEE ALSO
.BR troupe (1),
.BR troupe\-node (1)
"""


def escape(text: str) -> str:
    return r"\&" + text.replace("\\", r"\e").replace("-", r"\-").replace("`", r"\(ga").replace("'", r"\(aq")


def to_roff(page: str) -> str:
    """Flags become a tagged list, other indented lines become examples, and the rest becomes paragraphs."""
    lines = []
    previous = "blank"
    for line in page.splitlines():
        if not line.strip():
            previous = "blank"
        elif option := OPTION.fullmatch(line.strip()):
            lines += [".TP", rf"\fB{escape(option[1])}\fR", *([escape(option[2])] if option[2] else [])]
            previous = "option"
        elif line.startswith(" ") and previous == "option":
            lines.append(escape(line.strip()))
        elif line.startswith(" "):
            command, *remark = re.split(" {2,}", line.strip(), maxsplit=1)
            lines += [".RS", ".TP" if remark else ".PP", rf"\fB{escape(command)}\fR", *map(escape, remark), ".RE"]
            previous = "example"
        else:
            lines += [escape(line)] if previous == "text" else [".PP", escape(line)]
            previous = "text"
    return "\n".join(lines).removeprefix(".PP\n") + "\n"


def header(name: str, version: str, date: str) -> str:
    title = name.upper().replace("-", r"\-")
    return f'.TH {title} 1 {date} "Troupe {version}" "Troupe Manual"\n.nh\n.ad l\n'


def to_sections(pages: dict[str, str]) -> str:
    return "".join(f".SH {title}\n{to_roff(page)}" for title, page in pages.items())


def node_manual(program: Path, version: str, date: str) -> str:
    main_page = output_of(program, "--help")
    sections = {"DESCRIPTION": main_page}
    for topic in re.findall(r"--help=([a-z]+)", main_page):
        sections[f"{topic.upper()} FLAGS"] = output_of(program, f"--help={topic}")
    sections["RECOVERY"] = output_of(program, "recover", "--help")
    return header("troupe-node", version, date) + NODE_SYNOPSIS + to_sections(sections) + NODE_FOOTER


def demo_manual(program: Path, version: str, date: str) -> str:
    usage, _, description = output_of(program, "--help").partition("\n")
    sections = {"SYNOPSIS": usage.removeprefix("Usage: "), "DESCRIPTION": description}
    return header("troupe-demo", version, date) + DEMO_NAME + to_sections(sections) + DEMO_FOOTER
