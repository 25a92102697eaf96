"""Tests of actors. LocalKit runs them in this process, and NodeKit on a throw-away node. Both are a Kit.

With pytest, the fixtures `troupe_local`, `troupe_node` and `troupe_kit` (each in turn) give a kit without workers.
"""

from ._kit import DeadLetter, Kit, Reminder, Sent, UnhandledMessageError
from ._local import LocalKit
from ._node import Node
from ._remote import NodeKit
from ._workflows import KitRun

__all__ = ["DeadLetter", "Kit", "KitRun", "LocalKit", "Node", "NodeKit", "Reminder", "Sent", "UnhandledMessageError"]
