"""Runs programs that were written for earlier releases and built with today's libraries."""

import socket
import subprocess

import claims
import node

RELEASES = ("0.1", "0.2")


class ReleasedProgramsTest(node.NodeTest):
    def output_of(self, program, *arguments):
        done = subprocess.run([f"tests/compat/{program}", *arguments], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_greeter_greets(self):
        self.assertEqual(self.output_of("0.1/greeter"), "Hello, Cinema!\n")

    def test_supervised_worker_restarts_twice(self):
        failure = "std::domain_error: division by zero"
        for release in RELEASES:
            self.assertEqual(self.output_of(f"{release}/supervised_worker").splitlines(), [
                "10 / 2: 5, job 1 of this worker",
                "9 / 3: 3, job 2 of this worker",
                f"1 / 0: {failure}",
                "8 / 2: 4, job 1 of this worker",
                f"2 / 0: {failure}",
                "7 / 7: 1, job 1 of this worker",
                f"3 / 0: {failure}",
                "6 / 2: Worker#1 has terminated",
                f"The worker was given up: {failure} (more than 2 restarts within 1m)",
            ], release)

    def test_chat_server_relays_a_line_and_stops(self):
        for release in RELEASES:
            server = self.enterContext(
                subprocess.Popen([f"tests/compat/{release}/chat_server", "--port=0"],
                                 stdout=subprocess.PIPE, text=True))
            self.addCleanup(server.kill)
            port = int(server.stdout.readline().rpartition(":")[2])
            with socket.create_connection(("127.0.0.1", port), node.DEADLINE) as guest, guest.makefile() as lines:
                guest.sendall(b"hello\n")
                self.assertEqual([next(lines), next(lines)], ["* guest1 is here\n", "guest1: hello\n"], release)
            server.terminate()
            self.assertEqual(server.wait(node.DEADLINE), 0, release)

    def test_visits_counts(self):
        self.assertEqual(self.output_of("0.2/visits", self.start_node().address), "Ada Lovelace had 100 visits\n")

    def test_blocking_client_passes_its_checks(self):
        self.assertEqual(self.output_of("blocking_client", self.start_node().address), "")


if __name__ == "__main__":
    claims.main()
