"""Checks a cluster whose daemon runs in a container, or will run in one. This machine's kernel does not matter."""

from collections.abc import Iterator
from pathlib import Path

from orchestrator.cli.container.daemon import RUNNING, DaemonContainer
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.container.engine import Engine, EngineError
from orchestrator.cli.container.image import DaemonImage
from orchestrator.cli.doctor.cluster import check_api, check_kubeconfig, report_missing_cluster
from orchestrator.cli.doctor.findings import Finding, report_error, report_ok, report_warning
from orchestrator.cli.hints import format_podium_command


def check_container_cluster(data_dir: Path) -> Iterator[Finding]:
    container = DaemonContainer.load(data_dir) if is_container_cluster(data_dir) else None
    engine = container.engine if container else Engine.from_environment()
    try:
        [version] = engine.query("version", "--format={{.Server.Version}}")
        yield report_ok("Docker", f"version {version} answers at {engine.address.url}; the daemon needs a container")
        if container is None:
            yield report_missing_cluster(data_dir)
        else:
            yield from _check_container(container)
    except EngineError as error:
        yield report_error("Docker", f"{engine.address.url}: {error.reason}", "make `docker info` work for that engine")


def _check_container(container: DaemonContainer) -> Iterator[Finding]:
    data_dir, place = container.data_dir, container.describe()
    up, down, reset, logs = (format_podium_command(text, data_dir) for text in ("up", "down", "reset", "logs --daemon"))
    if container.has_lost_volume():
        yield report_error("cluster", f"the volume {container.name} with its data is gone", f"run `{reset}`")
    elif (state := container.query_state()) == "restarting":
        yield report_error("daemon", f"it keeps failing in the {place}", f"read `{logs}`")
    elif state != RUNNING:
        yield report_warning("daemon", f"it is not running in the {place}", f"run `{up}`")
    elif (daemon := container.read_daemon_record()) is None:
        yield report_warning("daemon", f"it is starting in the {place}", f"wait, or read `{logs}`")
    else:
        yield report_ok("daemon", f"the {place} serves {daemon.url}")
        if container.record.image != (image := DaemonImage().name):
            message = f"the daemon runs the image {container.record.image}, but this command starts {image}"
            yield report_warning("version", message, f"run `{down}`, then `{up}`")
        yield from check_api(data_dir)
        yield check_kubeconfig(data_dir)
