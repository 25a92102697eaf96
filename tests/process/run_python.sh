#!/usr/bin/env bash
# Runs a test in Debian's Python, from the root of the runfiles.
set -euo pipefail
export PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1 PYTHONPATH=$PWD/tests/process/harness${PYTHONPATH:+:$PYTHONPATH}
exec /usr/bin/python3 "$@"
