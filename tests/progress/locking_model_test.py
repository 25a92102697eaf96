"""An exhaustive model of locking by age (docs/internals/transactions.md).

Two requests lock one key in each of two shards, of which 0 is the home. The older request has one attempt, and the
younger has two. Any message may arrive at any time, and any number of times. The key in shard 1 has a TTL.
"""

import collections
import unittest

import claims

SHARDS = (0, 1)
ATTEMPTS = (0, 1, 2)
REQUEST_OF = (0, 1, 1)
# For each request, the shards in which it writes. It compares the other key.
WORKLOADS = [({0, 1}, {0, 1}), ({0}, {1}), ({1}, {0}), ({0}, {0})]
NONE = frozenset()

State = collections.namedtuple("State", [
    "phase",  # by attempt: idle, locking, sent (its Commit), yielded
    "intents",  # (attempt, shard)
    "votes",  # those of the intents that the coordinator has heard of
    "outdated",  # the attempts whose locked keys others have written, or seen expired
    "applied",  # (request, shard)
    "decided", "fenced", "releasable",  # attempts
    "ttl",  # running, passed, deleted
    "error",
])
START = State(("locking", "locking", "idle"), NONE, NONE, NONE, NONE, NONE, NONE, NONE, "running", None)


class Model:
    def __init__(self, writes, bug):
        self.writes, self.bug = writes, bug

    def is_writer(self, attempt, shard):
        return shard in self.writes[REQUEST_OF[attempt]]

    def holders(self, state, shard):
        return {attempt for attempt, where in state.intents if where == shard}

    def blockers(self, state, attempt, shard):
        expired = shard == 1 and state.ttl == "passed" and self.bug != "lock shares an expired key"
        exclusive = self.is_writer(attempt, shard) and self.bug != "writer passes shared locks"
        return {each for each in self.holders(state, shard) - {attempt}
                if exclusive or expired or self.is_writer(each, shard)}

    def wants(self, state, attempt, shard):
        return (attempt, shard) not in state.intents and (REQUEST_OF[attempt], shard) not in state.applied

    def outdate(self, state, shard):
        return state._replace(outdated=state.outdated | self.holders(state, shard) - state.decided)

    def finish(self, state, attempt, shard):
        part = (REQUEST_OF[attempt], shard)
        state = state._replace(intents=state.intents - {(attempt, shard)}, applied=state.applied | {part},
                               error="applied twice" if part in state.applied else None)
        return self.outdate(state, shard) if self.is_writer(attempt, shard) else state

    def give_way(self, state, attempt):
        phase = list(state.phase)
        phase[attempt] = "yielded"
        return state._replace(phase=tuple(phase), releasable=state.releasable | {attempt},
                              votes=frozenset(vote for vote in state.votes if vote[0] != attempt))

    def shard_steps(self, state, attempt, shard):
        intent = (attempt, shard)
        if self.wants(state, attempt, shard):
            blockers = self.blockers(state, attempt, shard)
            if not blockers:
                expires = shard == 1 and state.ttl == "passed"
                locked = self.outdate(state, shard)._replace(ttl="deleted") if expires else state
                yield locked._replace(intents=state.intents | {intent})
            elif all(each > attempt for each in blockers) and self.bug != "nobody yields":
                for each in blockers:
                    if state.phase[each] == "locking":
                        yield self.give_way(state, each)
                    elif self.bug == "yields after Commit":
                        yield state._replace(releasable=state.releasable | {each})
        if intent not in state.intents:
            return
        if state.phase[attempt] == "locking":
            yield state._replace(votes=state.votes | {intent})
        if attempt in state.releasable:
            yield state._replace(intents=state.intents - {intent})
        if attempt in state.decided:
            yield self.finish(state, attempt, shard)
        elif shard == 0 and state.phase[attempt] == "sent" and attempt not in state.fenced:
            committed = self.finish(state, attempt, 0)._replace(decided=state.decided | {attempt})
            yield committed._replace(error="stale vote") if attempt in state.outdated else committed

    def steps(self, state):
        """What happens without any timeout."""
        for attempt in ATTEMPTS:
            phase = state.phase[attempt]
            votes = {(attempt, shard) for shard in SHARDS}
            if phase == "idle" or votes <= state.votes:
                following = ("locking" if phase == "idle" else "sent",)
                yield state._replace(phase=state.phase[:attempt] + following + state.phase[attempt + 1:],
                                     votes=state.votes - votes)
            if phase != "idle":
                for shard in SHARDS:
                    yield from self.shard_steps(state, attempt, shard)
            if attempt in state.fenced - state.decided:
                yield state._replace(releasable=state.releasable | {attempt})

    def timeouts(self, state):
        # A resolver takes the coordinator of attempt 1 for dead, or that gives up by itself.
        yield state._replace(fenced=state.fenced | {1})
        if state.phase[1] == "locking":
            yield self.give_way(state, 1)
        if state.ttl == "running":
            yield state._replace(ttl="passed")
        if state.ttl == "passed" and (not self.holders(state, 1) or self.bug == "read passes an expired key"):
            yield self.outdate(state, 1)._replace(ttl="deleted")

    def check(self):
        """Returns the first violation, or None."""
        sources, queue = {START: []}, [START]
        for state in queue:
            if state.error:
                return state.error
            if any(self.wants(state, attempt, 1) for attempt in state.decided):
                return "lost part"
            steps = set(self.steps(state))
            for following in steps | set(self.timeouts(state)):
                if following not in sources:
                    sources[following] = []
                    queue.append(following)
                if following in steps:
                    sources[following].append(state)
        # From every state, the older request can finish without a timeout.
        live = [state for state in queue if (0, 1) in state.applied]
        while live:
            live += sources.pop(live.pop(), [])
        return "deadlock" if sources else None


class LockingModelTest(unittest.TestCase):
    def test_every_order_is_safe_and_the_oldest_request_can_finish(self):
        for writes in WORKLOADS:
            self.assertIsNone(Model(writes, bug=None).check(), writes)

    def test_each_rule_is_needed(self):
        for bug, workload, violation in [("nobody yields", 0, "deadlock"),
                                         ("yields after Commit", 0, "lost part"),
                                         ("writer passes shared locks", 1, "stale vote"),
                                         ("lock shares an expired key", 3, "stale vote"),
                                         ("read passes an expired key", 3, "stale vote")]:
            self.assertEqual(Model(WORKLOADS[workload], bug).check(), violation, bug)


if __name__ == "__main__":
    claims.main()
