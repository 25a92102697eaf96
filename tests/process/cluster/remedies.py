"""Follows the remedies that `troupe status` prints, as an operator would."""

import contextlib
import re
import subprocess

import node
import scale_cluster

# A command stands between backticks, or between a colon and the end of its clause.
COMMAND = re.compile(r"(?:`|: )(troupe(?:-node)? [^`;\n]+)")
# Replicas are compared once a minute, and some reports expire 30 s after their cause.
BEGINS_WITHIN = 60 + node.DEADLINE
ENDS_WITHIN = 30 + node.DEADLINE


def words_of(command, placeholders):
    """The words of a printed command, with values for placeholders such as NODE."""
    return [re.sub(r"([A-Z_]{2,})(\.\.\.)?", lambda match: placeholders[match[1]], word) for word in command.split()]


class RemedyTest(scale_cluster.ScaleTest):
    def setUp(self):
        super().setUp()
        self.common_flags = ["--gossip-period=200ms"]
        self.cli_flags = []
        self._commands = []

    def execute(self, words, via=None, codes=(0,)):
        """Runs a command line that begins with the program's name, and returns its output."""
        program = [node.NODE]
        if words[0] == "troupe":
            program = [node.CLI, "--endpoint=" + (via or self.running()[0]).address, *self.cli_flags]
        done = subprocess.run(
            program + words[1:],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            cwd=self.directory,
            env=node.clean_environment(),
            timeout=scale_cluster.MOVES_DEADLINE,
        )
        self.assertIn(done.returncode, codes, f"{words}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def remedy(self, *parts, via=None, alternatives=0):
        """Waits until `status` prints a remedy with these parts. The block must use its commands, except for so many
        `alternatives`, which other cases use. Then the remedy must disappear."""

        def printed():
            lines = self.execute(["troupe", "status"], via, codes=(0, 6)).splitlines()
            return next((line for line in lines if all(part in line for part in parts)), None)

        line = node.wait_until(f"status prints {parts}", printed, BEGINS_WITHIN)
        self._commands = COMMAND.findall(line)
        self.assertEqual(len(self._commands), len(re.findall(r"\btroupe(-node)? ", line)), line)
        yield
        self.assertEqual(len(self._commands), alternatives, f"not run: {self._commands}")
        node.wait_until(f"status no longer prints: {line}", lambda: not printed(), ENDS_WITHIN)

    def take_command(self, index=0, **placeholders):
        """The words of the remedy's next command."""
        return words_of(self._commands.pop(index), placeholders)

    def follow(self, index=0, via=None, codes=(0,), **placeholders):
        return self.execute(self.take_command(index, **placeholders), via, codes)

    def await_health(self):
        for each in self.running():
            self.execute(["troupe", "status", "--wait=healthy", "--timeout=30s"], each)
