"""``podium up`` explains a failed start in one line. Containers keep running when the daemon is restarted."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.pod_processes import works_below
from tests.support.pace import measure_slowdown

pytestmark = pytest.mark.e2e


@pytest.fixture
def fresh(newest_kubectl: Path, tmp_path: Path) -> Iterator[Daemon]:
    """A daemon of processes that has not started, in a directory that does not exist yet."""
    daemon = Daemon(tmp_path / "data", "process", newest_kubectl)
    yield daemon
    with contextlib.suppress(CommandFailed):
        daemon.down()


def get_start_error(daemon: Daemon, *options: str) -> str:
    """The line that ``podium up`` prints when it fails."""
    with pytest.raises(CommandFailed) as caught:
        daemon.up(*options)
    lines = caught.value.output.strip().splitlines()
    assert len(lines) == 1, caught.value.output
    assert lines[0].startswith("podium up: ")
    return lines[0]


def test_an_unknown_setting_is_named_with_those_that_exist(fresh: Daemon, tmp_path: Path) -> None:
    path = tmp_path / "settings.yaml"
    path.write_text("replicas: 3\n")
    error_line = get_start_error(fresh, "--config", str(path))
    assert "replicas: no such setting" in error_line
    assert "serviceCIDR" in error_line


def test_a_taken_port_is_named_with_the_option_that_chooses_another(fresh: Daemon) -> None:
    with socket.create_server(("127.0.0.1", fresh.port)):
        error_line = get_start_error(fresh)
    assert f"127.0.0.1:{fresh.port}" in error_line
    assert "--listen" in error_line


def test_a_second_daemon_on_the_same_directory_is_refused(fresh: Daemon) -> None:
    fresh.up()
    (fresh.data_dir / "daemon.json").rename(fresh.data_dir / "hidden.json")
    (fresh.data_dir / "process.json").unlink()
    second = Daemon(fresh.data_dir, "process", fresh.binary)
    try:
        assert str(fresh.data_dir) in get_start_error(second)
    finally:
        (fresh.data_dir / "hidden.json").rename(fresh.data_dir / "daemon.json")
    assert "ok" in fresh.kubectl("get", "--raw", "/readyz")


def test_a_foreign_file_in_place_of_the_log_is_left_alone(fresh: Daemon) -> None:
    fresh.up()
    fresh.down()
    log = fresh.data_dir / "store" / "log.sqlite"
    log.write_text("somebody's letters\n" * 100)
    assert str(fresh.data_dir) in get_start_error(fresh)
    assert log.read_text().startswith("somebody's letters")


def test_a_directory_that_cannot_be_made_is_named_with_the_option(fresh: Daemon, tmp_path: Path) -> None:
    (tmp_path / "data").write_text("a file")
    error_line = get_start_error(fresh)
    assert str(fresh.data_dir) in error_line
    assert "--data-dir" in error_line


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount a small disk")
def test_a_full_disk_is_reported_in_one_line(fresh: Daemon) -> None:
    fresh.data_dir.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", str(fresh.data_dir)])
    assert mounted.returncode == 0
    try:
        with contextlib.suppress(OSError):
            (fresh.data_dir / "filler").write_bytes(b"x" * 240 * 1024)
        error_line = get_start_error(fresh)
        assert "full" in error_line or "No space left" in error_line
    finally:
        subprocess.run(["umount", "--lazy", str(fresh.data_dir)], check=True)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up capabilities")
def test_services_answer_where_root_may_not_change_the_network(fresh: Daemon) -> None:
    """As in a container."""
    fresh.before = ["setpriv", "--bounding-set=-net_admin,-sys_admin", "--inh-caps=-net_admin,-sys_admin"]
    fresh.up()
    address = fresh.wait("the Service", lambda: fresh.json("get", "service", "kubernetes")["spec"]["clusterIP"])

    def accepts_connections() -> bool:
        with socket.create_connection((address, 443), 1):
            return True

    assert address.startswith("127."), "always local"
    fresh.wait("an answer", accepts_connections)


def find_pod_pids(daemon: Daemon) -> dict[str, int]:
    """The processes of the pods that live below the data directory, by pod name, read from /proc."""
    pids = {}
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if b"images/web.py" not in (folder / "cmdline").read_bytes():
                continue
            if works_below(folder, daemon.data_dir):
                variables = (folder / "environ").read_bytes().split(b"\0")
                name = next(variable for variable in variables if variable.startswith(b"HOSTNAME="))
                pids[name.decode()] = int(folder.name)
    return pids


def test_containers_outlive_the_daemon_and_are_adopted_and_down_stops_them(fresh: Daemon) -> None:
    fresh.up()
    fresh.wait("the default account", lambda: fresh.kubectl("get", "serviceaccount", "default"))
    fresh.apply(json.dumps(workloads.web("process", "web", 3)))
    fresh.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
    before = find_pod_pids(fresh)
    assert len(before) == 3

    pace = measure_slowdown()
    record, began = fresh.record(), time.monotonic()
    os.kill(record.pid, signal.SIGTERM)
    fresh.wait("the daemon ends", lambda: not record.is_alive(), 5 * pace)
    assert time.monotonic() - began <= 5 * pace
    assert find_pod_pids(fresh) == before

    fresh.up()
    fresh.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
    assert find_pod_pids(fresh) == before
    pods = fresh.json("get", "pods", "-l", "app=web")["items"]
    assert [pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods] == [0, 0, 0]

    assert "is down" in fresh.down()
    assert find_pod_pids(fresh) == {}
