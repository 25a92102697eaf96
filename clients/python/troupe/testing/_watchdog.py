"""A program that runs a node until its own stdin has data or ends, as it does when the test's process is killed.

Its arguments are a directory, which it removes at the end, and the node's command.
"""

import os
import shutil
import signal
import subprocess
import sys
import threading


def _report_exit(node: "subprocess.Popen[bytes]") -> None:
    print(f"\nexited with {node.wait()}", flush=True)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        with subprocess.Popen(sys.argv[2:], stdin=subprocess.DEVNULL) as node:
            try:
                threading.Thread(target=_report_exit, args=[node], daemon=True).start()
                os.read(0, 1)
            finally:
                node.kill()
    except OSError as error:
        print(f"\nexited with {error}", flush=True)
        os.read(0, 1)
    finally:
        shutil.rmtree(sys.argv[1], ignore_errors=True)


if __name__ == "__main__":
    main()
