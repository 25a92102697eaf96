"""A planned stop of a node is no crash of the handlers that run or wait."""

import claims
import scale_cluster
from backlogs import PLACES, Backlog


class RestartTest(scale_cluster.ScaleTest):
    def check_rolling_restarts(self, rounds):
        members = self.create_cluster(3)
        backlog = Backlog(self, members[0])
        # Most of the first kind only wait. All of the second are running at each restart.
        kinds = {"job": 6 * PLACES, "long_job": PLACES}
        jobs = {kind: [f"{kind}:{number}" for number in range(count)] for kind, count in kinds.items()}
        for kind in kinds:
            backlog.start_worker(kind, nodes=members)
            backlog.queue(jobs[kind])

        for member in members * rounds:
            for kind in kinds:
                backlog.await_full_worker(jobs[kind])
            self.assertEqual(member.stop()[0], 0)
            self.await_copies(self.restart(member))

        for kind in kinds:
            backlog.assert_run_in_parallel(jobs[kind])


class BacklogRestartTest(RestartTest):
    def test_all_places_are_in_use_after_a_rolling_restart(self):
        self.check_rolling_restarts(1)


class RepeatedRestartTest(RestartTest):
    def test_more_restarts_than_a_message_may_have_crashes_make_no_dead_letter(self):
        self.check_rolling_restarts(6)


if __name__ == "__main__":
    claims.main()
