"""Runs a program in a pseudo-terminal."""

import os
import termios

import pexpect
import ptyprocess


class Terminal(pexpect.spawn):
    """Starts its program without a fork, which hangs with Debian 13's grpcio while a channel is open."""

    def _spawnpty(self, args, env, cwd, dimensions=(24, 80), **_):
        ours, theirs = os.openpty()
        try:
            termios.tcsetwinsize(theirs, dimensions)
            # The first terminal that the new session opens becomes its controlling terminal.
            streams = [(os.POSIX_SPAWN_OPEN, fd, os.ttyname(theirs), os.O_RDWR, 0) for fd in range(3)]
            command = ["env", "--chdir", cwd or ".", *args]
            pid = os.posix_spawnp("env", command, env or os.environ, setsid=True, file_actions=streams)
        finally:
            os.close(theirs)
        return ptyprocess.PtyProcess(pid, ours)
