"""Times ``podium backup restore --claim`` for an ordinary user on Podman: ``python -m bench.restore_claim``.

Needs root, for the laptop's namespaces. The claim's files belong to another user, as those of a database do.
"""

import argparse
import os
import statistics
import time

from tests.laptop import checks
from tests.laptop.machine import start_laptop

RESTORE = "podium backup restore backup.tar.gz --claim database"
WAIT = "podium wait pod/client --for condition=Ready --timeout 180s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=100, help="the size of the claim's files")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    seconds: dict[str, list[float]] = {RESTORE: [], WAIT: []}
    with start_laptop("podman") as laptop:
        laptop.run("podium up --detach")
        checks.deploy_workloads(laptop)
        checks.wait_for_workloads(laptop)
        checks.run_in_pod(laptop, "client", f"head -c {options.megabytes}000000 /dev/urandom >/database/rows")
        laptop.run("podium backup create --volumes backup.tar.gz")
        for command in [*seconds] * options.rounds:
            start = time.perf_counter()
            laptop.run(command)
            seconds[command].append(time.perf_counter() - start)
    for command, samples in seconds.items():
        print(f"{statistics.median(samples):5.1f} s  {command}")
    print(f"medians of {options.rounds} rounds, {os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
