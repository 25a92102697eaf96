"""Instructions for the workflow that every driver hosts. README.md describes them."""

from typing import Any

Instruction = dict[str, Any]


def call(tag: str, **arg: Any) -> Instruction:
    return {"op": "call", "arg": {"tag": tag, **arg}}


def call_of(step: str, tag: str, **arg: Any) -> Instruction:
    return {**call(tag, **arg), "step": step}


def spawn(tag: str, **arg: Any) -> Instruction:
    return {**call(tag, **arg), "op": "spawn"}


def fan(times: int, tag: str, **arg: Any) -> Instruction:
    return {**call(tag, **arg), "op": "fan", "times": times}


def child(*do: Instruction, id: str = "", **script: Any) -> Instruction:
    return {"op": "child", "input": {"do": list(do), **script}, **({"id": id} if id else {})}


def signal(name: str, **options: int) -> Instruction:
    return {"op": "signal", "name": name, **options}


def sleep(ms: int) -> Instruction:
    return {"op": "sleep", "ms": ms}


def keep(label: str, instruction: Instruction) -> Instruction:
    """Makes the instruction's handle without awaiting it."""
    return {**instruction, "as": label}


def get(label: str) -> Instruction:
    return {"op": "get", "handle": label}


def detach(label: str) -> Instruction:
    return {"op": "detach", "handle": label}


def first(*labels: str) -> Instruction:
    return {"op": "first", "of": list(labels)}


def all_of(*labels: str) -> Instruction:
    return {"op": "all", "of": list(labels)}


def branch(label: str, *do: Instruction) -> Instruction:
    return {"op": "branch", "do": list(do), "as": label}


def tolerate(*do: Instruction) -> Instruction:
    return {"op": "try", "do": list(do)}


def progress(value: Any) -> Instruction:
    return {"op": "progress", "value": value}


def log(tag: str) -> Instruction:
    return {"op": "log", "tag": tag}


def changed(name: str, *then: Instruction) -> Instruction:
    return {"op": "changed", "name": name, "then": list(then)}


def restart(*do: Instruction) -> Instruction:
    return {"op": "restart", "input": {"do": list(do)}}


def in_version(version: int, instruction: Instruction) -> Instruction:
    return {**instruction, "version": version}
