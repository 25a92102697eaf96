"""Keeps a workflow's function from using a client.

A client's call would be repeated at each replay, and a passing error of the cluster would end the run as failed.
"""

import contextvars

_in_workflow = contextvars.ContextVar("troupe.in_workflow", default=False)


def new_workflow_context() -> contextvars.Context:
    """Each execution of a function has its own, which keeps its context variables while it is suspended."""
    context = contextvars.copy_context()
    context.run(_in_workflow.set, True)
    return context


def check_outside_workflow() -> None:
    if _in_workflow.get():
        raise RuntimeError("a workflow's function cannot use or await a client; move the call into a step")
