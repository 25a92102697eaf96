"""Instructions for the workflow that every driver hosts. README.md describes them."""

from typing import Any

Instruction = dict[str, Any]


def call(tag: str, **arg: Any) -> Instruction:
    return {"op": "call", "arg": {"tag": tag, **arg}}


def fan(times: int, tag: str, **arg: Any) -> Instruction:
    return {**call(tag, **arg), "op": "fan", "times": times}


def signal(name: str, **options: int) -> Instruction:
    return {"op": "signal", "name": name, **options}


def sleep(ms: int) -> Instruction:
    return {"op": "sleep", "ms": ms}


def changed(name: str, *then: Instruction) -> Instruction:
    return {"op": "changed", "name": name, "then": list(then)}


def restart(*do: Instruction) -> Instruction:
    return {"op": "restart", "input": {"do": list(do)}}


def in_version(version: int, instruction: Instruction) -> Instruction:
    return {**instruction, "version": version}
