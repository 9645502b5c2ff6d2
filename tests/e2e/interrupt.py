"""``python -m tests.e2e.interrupt STEP ARGUMENT...`` runs ``podium``, and kills it before its step number STEP.

A step changes a file, starts or signals a process, opens a connection, or begins to wait for another process.
"""

import itertools
import os
import select
import signal
import sys
import time

from orchestrator.cli.main import main

EVENTS = {"os.rename", "os.remove", "os.rmdir", "os.kill", "subprocess.Popen", "socket.connect"}


def kill_before_step(number):
    steps, pid, waits = itertools.count(1), os.getpid(), set()

    def count_step():
        if os.getpid() == pid and next(steps) == number:
            signal.raise_signal(signal.SIGKILL)

    def audit(event, arguments):
        if event in EVENTS or (event == "open" and arguments[2] & os.O_CREAT):
            count_step()

    def count_first_call(wait):
        def call(*arguments):
            if wait not in waits:
                waits.add(wait)
                count_step()
            return wait(*arguments)

        return call

    sys.dont_write_bytecode = True
    time.sleep, select.select = count_first_call(time.sleep), count_first_call(select.select)
    sys.addaudithook(audit)


if __name__ == "__main__":
    kill_before_step(int(sys.argv[1]))
    sys.exit(main(sys.argv[2:]))
