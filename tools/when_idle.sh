#!/usr/bin/env bash
# Runs a command, and all that it starts, on only the processor time that nothing else wants. It must lead its session.
#   when_idle.sh COMMAND...
set -euo pipefail

# Linux shares the cores equally between sessions, whatever the priority of their processes, unless this says otherwise.
if [[ -e /proc/self/autogroup ]]; then
  # The kernel allows ten such writes a second, for all users but root together.
  for _ in {1..50}; do echo 19 >/proc/self/autogroup && break; sleep 0.1; done
fi
export TROUPE_WHEN_IDLE=yes
exec chrt --idle 0 env "$@"
