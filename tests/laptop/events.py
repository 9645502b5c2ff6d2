"""Performs each event of ``plan.EVENTS``, and then what the manual asks of the user, which is at most ``podium up``."""

import shutil
import time

from tests.e2e.ordinary import UID
from tests.e2e.podman_machine import USE_OVERLAY
from tests.laptop.checks import deploy_workloads, run_in_pod
from tests.laptop.machine import START_DOCKER

SLEEP_SECONDS = 60
"""Longer than a node's Lease, and than the time after which a silent node counts as unreachable."""
UP = "podium up --detach"
STOP_DOCKER = "pid=$(cat /run/docker.pid); kill -s {signal} $pid; while test -e /proc/$pid; do sleep 0.2; done"


def upgrade(laptop):
    """The runbook's procedure. The last release is the first entry of the user's ``PYTHONPATH``."""
    laptop.run("podium down --keep-containers")
    old_version, environment = laptop.run("podium --version"), laptop.user.environment
    environment["PYTHONPATH"] = environment["PYTHONPATH"].partition(":")[2]
    assert laptop.run("podium --version") != old_version
    laptop.run(UP)


def power_cut(laptop):
    laptop.power_off()
    laptop.boot()
    laptop.run(UP)


def reboot(laptop):
    """As systemd does, ask the user's processes to end, and then the engine."""
    laptop.system.run(f"""
        kill $(ps -o pid= -U {UID}) || true
        timeout 10 sh -c 'while ps -U {UID}; do sleep 1; done' || true
    """)
    if laptop.engine == "docker":
        laptop.system.run(STOP_DOCKER.format(signal="TERM"))
    power_cut(laptop)


def sleep(laptop):
    pids = list(laptop.system.read_processes("comm"))
    laptop.system.run('ip link set eth0 down; ip address flush dev eth0; kill -s STOP "$@" || true', *pids)
    try:
        time.sleep(SLEEP_SECONDS)
    finally:
        laptop.system.run('kill -s CONT "$@" || true', *pids)
    time.sleep(3)  # The programs wake up before the network returns.
    laptop.connect()


def change_address(laptop):
    laptop.lease_address()
    laptop.connect()


def change_name_server(laptop):
    laptop.replace_name_server()
    laptop.write_name_server()


def restart_engine(laptop, variant):
    """Podman has no daemon. Its counterparts are the stop of all containers, and the end of its API service."""
    if laptop.engine == "docker":
        laptop.system.run(STOP_DOCKER.format(signal="TERM" if variant == "stop" else "KILL"))
        laptop.system.run(START_DOCKER, laptop.user.home)
        return
    if variant == "stop":
        laptop.run("podman stop --time 1 --ignore $(podman ps --quiet)")
    laptop.run("kill -s KILL $(pgrep -f '^podman system service')")


def prune(laptop, variant):
    command = f"{laptop.engine} system prune --all --volumes --force"
    if laptop.engine == "podman":  # Podman refuses to remove a stopped sandbox before its containers.
        command = f"{command} || {command}"
    if variant == "while-up":
        laptop.run(command)
        return
    laptop.run(f"podium down; {command}")
    laptop.import_image()  # No registry has the image.
    laptop.run(UP)


def down_and_up(laptop, variant):
    laptop.run(f"podium down {'--keep-containers' if variant == 'keep-containers' else ''}; {UP}")


def backup(laptop):
    """Back up the running cluster, and check the archive as the guide says."""
    laptop.run("""
        podium backup create --volumes backup.tar.gz
        podium backup restore --data-dir check backup.tar.gz
        podium reset --yes --data-dir check
        rm backup.tar.gz
    """)


def restore(laptop, variant):
    """A new home directory has nothing of Podium, and on Podman no image or container either."""
    laptop.run("podium backup create --volumes backup.tar.gz; podium delete service web; podium down")
    if variant == "in-place":
        laptop.run(f"podium backup restore --force backup.tar.gz; rm backup.tar.gz; {UP}")
        return
    laptop.power_off()
    for name in (".podium", ".kube", ".config", ".local", ".cache"):
        shutil.rmtree(laptop.user.home / name, ignore_errors=True)
    laptop.boot()
    laptop.run(USE_OVERLAY)
    laptop.import_image()
    laptop.run(f"podium backup restore backup.tar.gz; rm backup.tar.gz; {UP}")


def restore_claim(laptop, variant):
    """The database loses its files, and gets them back. The other pods keep their containers."""
    list_others = "podium get pods -l 'app in (web, isolated)' -o 'jsonpath={..containerStatuses[*].containerID}'"
    laptop.run("podium backup create --volumes backup.tar.gz")
    others = laptop.run(list_others)
    if variant == "new-claim":
        laptop.run("podium delete pod/client pvc/database")
        deploy_workloads(laptop)
        laptop.run("podium wait pod/client --for condition=Ready --timeout 180s")
    else:
        run_in_pod(laptop, "client", "echo damaged >/database/private/log")
    laptop.run("podium backup restore backup.tar.gz --claim database; rm backup.tar.gz")
    assert laptop.run(list_others) == others
