"""The room's rules. A worker keeps nothing of its own, so run several, and kill any."""

import collections
import json
import random
import signal
import sys
from typing import Any

import troupe

MAP = [
    "...............",
    ".###...#...###.",
    ".#.....#.....#.",
    "....#.....#....",
    "....#.###.#....",
    "....#.....#....",
    ".#.....#.....#.",
    ".###...#...###.",
    "...............",
]
FLOOR = {(x, y) for y, row in enumerate(MAP) for x, cell in enumerate(row) if cell == "."}
STEPS = {"Left": (-1, 0), "Right": (1, 0), "Up": (0, -1), "Down": (0, 1)}
NEW_GAME = {"tick": 0, "coin": [7, 3], "players": {}}
MAX_PLAYERS = 12
IDLE_SECONDS = 600

client = troupe.Client()
worker = troupe.Worker()
pool = client.state_pool("room")


@worker.actor("room", state=NEW_GAME)
class Room:
    """Runs one call at a time and commits it once, so only one player gets each coin."""

    def join(self, ctx: troupe.Context, name: Any) -> Any:
        players = ctx.state["players"]
        if not (isinstance(name, str) and name.isprintable() and 1 <= len(name) <= 16):
            raise troupe.InvalidArgumentError("A name has 1 to 16 printable characters.")
        if name not in players and len(players) == MAX_PLAYERS:
            raise troupe.FailedPreconditionError("The room is full. Try again later.")
        color = min(set(range(MAX_PLAYERS)) - {each["color"] for each in players.values()}, default=0)
        players.setdefault(name, {"at": free_cell(ctx.state), "color": color, "coins": 0, "steps": 0})
        ctx.remind(name, "leave", after=IDLE_SECONDS)
        return announce(ctx, f"{name} joined")

    def move(self, ctx: troupe.Context, move: dict[str, str]) -> Any:
        name, (dx, dy) = move["name"], STEPS[move["step"]]
        if (player := ctx.state["players"].get(name)) is None:
            raise troupe.NotFoundError("You were idle for too long. Join again.")
        x, y = player["at"]
        if (x + dx, y + dy) not in FLOOR:
            return ctx.state
        player["at"] = [x + dx, y + dy]
        player["steps"] += 1
        ctx.remind(name, "leave", after=IDLE_SECONDS)
        if player["at"] != ctx.state["coin"]:
            return announce(ctx)
        player["coins"] += 1
        ctx.state["coin"] = free_cell(ctx.state)
        return announce(ctx, f"{name} got the coin")

    @troupe.internal
    def leave(self, ctx: troupe.Context) -> None:
        del ctx.state["players"][ctx.reminder]
        announce(ctx, f"{ctx.reminder} left")


def free_cell(game: dict[str, Any]) -> list[int]:
    taken = {tuple(game["coin"]), *(tuple(each["at"]) for each in game["players"].values())}
    return list(random.choice(list(FLOOR - taken)))


def announce(ctx: troupe.Context, event: str = "") -> Any:
    """A send is part of the turn's commit, so players never see a move that is rolled back."""
    ctx.state["tick"] += 1
    ctx.send(f"board:{ctx.id}", "show", {"game": ctx.state, "event": event})
    return ctx.state


@worker.actor("board", state={})
class Board:
    """Copies the room to the state pool. A handler may run again, or late, so it never replaces a newer tick."""

    @troupe.internal
    def show(self, _: troupe.Context, news: dict[str, Any]) -> None:
        shown = pool.get("game.tick")
        if shown.value < news["game"]["tick"]:
            pool.update({"game": news["game"]}, if_version=shown.version)
            if news["event"]:
                client.publish("room.events", json.dumps({"text": news["event"]}))


def find_path(task: troupe.Task) -> str:
    """Returns the fewest steps between two cells. It has no effects, so it is safe to run twice."""
    start, goal = map(tuple, json.loads(task.data))
    paths: dict[tuple[int, ...], list[str]] = {start: []}
    queue = collections.deque([start])
    while queue:
        x, y = queue.popleft()
        for step, (dx, dy) in STEPS.items():
            if (cell := (x + dx, y + dy)) in FLOOR and cell not in paths:
                paths[cell] = [*paths[x, y], step]
                queue.append(cell)
    return json.dumps(paths.get(goal, []))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # Leaving the block drains the worker.
    pool.create({"map": MAP, "game": NEW_GAME}, timeout=60)
    with client, client.host(worker) as host, client.pool("room.paths").serve(find_path, size=4):
        print("ready", flush=True)
        host.wait()
