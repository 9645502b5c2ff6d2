"""``podium up`` for a daemon in a container.

Every start replaces the stopped container and keeps the volume, so new settings and a new version of Podium apply.
"""

import argparse
import hashlib
import secrets
import signal
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from orchestrator.cli import last_start
from orchestrator.cli.clusters.contexts import connect_kubectl
from orchestrator.cli.container import settings
from orchestrator.cli.container.commands import stop_container
from orchestrator.cli.container.daemon import RUNNING, DaemonContainer, find_privilege_options, list_reserved_ports
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.container.engine import LOOPBACK, Engine, EngineError
from orchestrator.cli.container.image import DaemonImage, is_built_image
from orchestrator.cli.container.ports import API_PORT, PortRequest, choose_ports, find_refused_port
from orchestrator.cli.container.record import ContainerRecord, save_record
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.config import ClusterConfig, read_yaml_mapping
from orchestrator.cluster.host.addresses import resolve_host
from orchestrator.daemon import datadir, named_clusters
from orchestrator.daemon.datadir import DaemonRecord
from orchestrator.private_files import create_private_directory

START_SECONDS = 300.0
"""How long the engine in the container and the daemon may take until the API answers."""
CONNECT_SECONDS = 10.0
POLL_SECONDS = 0.3
MAX_PORT_ATTEMPTS = 20


def start_in_container(options: argparse.Namespace, config: ClusterConfig) -> int:
    """Start the container unless it runs, and say how to use the cluster. Raises ``CommandError``."""
    assert config.data_dir is not None
    _check_options(options, config)
    image = DaemonImage()
    with _lock_data_dir(config.data_dir):
        existing = _find_existing_container(config.data_dir)
        engine = existing.engine if existing else Engine.from_environment()
        request = _build_port_request(options, config, engine.find_host())
        archive = settings.pack_settings(config, request.host)
        was_running = existing is not None and existing.query_state() == RUNNING
        if existing is not None and was_running:
            container = existing
            _report_running_daemon(container, image.name, _compute_digest(request, archive))
        else:
            image.provide(engine, _print_notice)
            began = time.monotonic()
            container = _replace_container(config.data_dir, engine, existing, image.name, request, archive)
            print(_wait_for_daemon(container).startup_message(time.monotonic() - began))
            last_start.save_start_options(config.data_dir, last_start.extract_start_options(options))
        if options.detach:
            container.set_restart_policy("unless-stopped")
    print(f"{container.describe()} · {container.record.ports.describe()}")
    kubectl_command = connect_kubectl(config.data_dir, options)
    if not options.detach and not was_running:
        return _follow_until_interrupted(container)
    if options.demo:
        from orchestrator.cli.demo import run_demo

        kubeconfig, ports = datadir.find_admin_kubeconfig(config.data_dir), container.record.ports
        run_demo(options.demo, kubeconfig, format_url=ports.format_node_port_url, checks_ports=not ports.is_private)
    status, down = (format_podium_command(command, config.data_dir) for command in ("status", "down"))
    print(f"next: {kubectl_command} · {status} · {down}")
    return 0


def start_temporary_container(config: ClusterConfig) -> DaemonRecord:
    """Start a new cluster for ``podium test``, which leaves the usual ports and the user's kubeconfig alone."""
    assert config.data_dir is not None
    options = argparse.Namespace(members=1, join=None, listen=None, config=None)
    _check_options(options, config)
    engine, image = Engine.from_environment(), DaemonImage()
    request = _build_port_request(options, config, engine.find_host())._replace(is_named=True)
    archive = settings.pack_settings(config, request.host)
    image.provide(engine, _print_notice)
    return _wait_for_daemon(_replace_container(config.data_dir, engine, None, image.name, request, archive))


def _check_options(options: argparse.Namespace, config: ClusterConfig) -> None:
    if options.members != 1 or options.join:
        raise CommandError("podium up: a daemon in a container cannot be one of several members", code=2)
    if any(config.ingress.ports):
        raise CommandError(
            "podium up: a cluster in a container chooses its Ingress ports; remove ingress.httpPort and httpsPort",
            code=2,
        )
    if config.runtime not in ("auto", "docker"):
        raise CommandError(
            "podium up: this cluster runs in a container, which has only the docker runtime; "
            f"`podium up NAME --runtime {config.runtime}` creates another cluster",
            code=2,
        )


def _print_notice(text: str) -> None:
    print(f"podium up: {text}", file=sys.stderr)


@contextmanager
def _lock_data_dir(data_dir: Path) -> Iterator[None]:
    """Let only one command at a time start the cluster."""
    import fcntl

    create_private_directory(data_dir)
    with (data_dir / datadir.CONTAINER_LOCK_FILE).open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def _find_existing_container(data_dir: Path) -> DaemonContainer | None:
    """The container of the record; None for a new cluster. Raises ``CommandError`` if the cluster's data is gone.

    If the current engine has the volume, the engine has a new address, and the record gets that address.
    """
    if not is_container_cluster(data_dir):
        return None
    container = DaemonContainer.load(data_dir)
    with suppress(CommandError):
        engine = Engine.from_environment()
        url, context = engine.address
        record = msgspec.structs.replace(container.record, engine_url=url, engine_context=context)
        if record != container.record and (moved := DaemonContainer(data_dir, record)).has_volume():
            if engine.find_host() != container.engine.find_host() and moved.query_state() == RUNNING:
                stop_container(moved)  # The API's certificate and the published ports need the new address.
            save_record(data_dir, record)
            return moved
    if container.has_lost_volume():
        raise CommandError(
            f"podium up: the engine at {container.record.engine_url} no longer has the volume {container.name} with "
            f"the cluster's data; `{format_podium_command('reset', data_dir)}` forgets the cluster"
        )
    return container


def _build_port_request(options: argparse.Namespace, config: ClusterConfig, engine_host: str) -> PortRequest:
    """Publish at the address in ``listen``. Without it, only the API is published, where we reach the engine."""
    assert config.listen is not None
    has_listen = options.listen or (options.config and "listen" in read_yaml_mapping("config", options.config))
    address, port = config.listen if has_listen else (engine_host, 0)
    return PortRequest(
        engine_host if address in ("0.0.0.0", "::") else address,
        resolve_host(address) or address,
        port,
        settings.find_node_ports(config),
        is_named=bool(config.name),
        is_private=not has_listen and engine_host != LOOPBACK,
    )


def _compute_digest(request: PortRequest, archive: bytes) -> str:
    return hashlib.sha256(f"{request.bind_address}:{request.api}".encode() + archive).hexdigest()


def _report_running_daemon(container: DaemonContainer, image: str, settings_digest: str) -> None:
    daemon = _wait_for_daemon(container)
    down = format_podium_command("down", container.data_dir)
    print(f"Podium is up already · {daemon.url}{daemon.format_degradations()}")
    if container.record.image != image:
        print(f"it runs the image {container.record.image}: to change to {image}, `{down}` first")
    elif container.record.settings_digest != settings_digest:
        print(f"it keeps the settings and files of its start: to change them, `{down}` first")


def _replace_container(
    data_dir: Path, engine: Engine, old: DaemonContainer | None, image: str, request: PortRequest, archive: bytes
) -> DaemonContainer:
    """Create and start a new container. Only the engine knows which ports are free, so a start may need attempts."""
    name = (
        old.name if old else f"podium-{named_clusters.get_cluster_name(data_dir) or 'default'}-{secrets.token_hex(3)}"
    )
    previous_ports = old.record.ports if old else None
    if old:
        old.remove()
        if old.record.image != image and is_built_image(old.record.image):
            with suppress(EngineError):  # The engine keeps an image that another cluster uses.
                engine.run("rmi", old.record.image)
    taken, privilege_options = list_reserved_ports(engine), find_privilege_options(engine, image)
    for _ in range(MAX_PORT_ATTEMPTS):
        ports = choose_ports(request, previous_ports, taken)
        record = ContainerRecord(name, *engine.address, image, ports, _compute_digest(request, archive))
        save_record(data_dir, record)
        container = DaemonContainer(data_dir, record)
        container.create(["up", "--config", settings.CONFIG_FILE], privilege_options)
        refused_port = _try_start(container, archive)
        if not refused_port:
            if previous_ports and previous_ports.list_ports()[1:4] != ports.list_ports()[1:4]:
                _print_notice("the published ports differ from those of the last start")
            return container
        if refused_port == request.api:
            raise CommandError(f"podium up: the engine cannot publish port {request.api}; choose another with --listen")
        taken.add(refused_port)
    raise CommandError(f"podium up: the engine cannot publish ports at {request.bind_address}; change --listen")


def _try_start(container: DaemonContainer, archive: bytes) -> int:
    """Returns 0 if the container has started, and otherwise the port that the engine has refused."""
    container.engine.run("cp", "-", f"{container.name}:{settings.PARENT_FOLDER}", stdin=archive)
    try:
        container.engine.run("start", container.name)
    except EngineError as error:
        if "assign requested address" in error.reason:
            raise CommandError(
                f"podium up: the engine's machine does not have the address {container.record.ports.bind_address}; "
                f"name one of its addresses with --listen, or all of them with --listen 0.0.0.0:{API_PORT}"
            ) from error
        refused_port = find_refused_port(error.reason, container.record.ports)
        if not refused_port:
            raise
        container.remove()
        return refused_port
    return 0


def _wait_for_daemon(container: DaemonContainer) -> DaemonRecord:
    """Wait until the API answers, and copy the kubeconfig. Raises ``CommandError``."""
    deadline = time.monotonic() + START_SECONDS
    while (daemon := container.read_daemon_record()) is None:
        if container.query_state() != RUNNING:
            lines = list(container.engine.stream("logs", "--tail=20", container.name))
            reasons = [line.partition("podium up: ")[2] for line in lines if "podium up: " in line] or lines
            raise CommandError(f"podium up: the {container.describe()} has ended: {''.join(reasons[-1:])}")
        if time.monotonic() > deadline:
            logs = format_podium_command("logs --daemon", container.data_dir)
            raise CommandError(f"podium up: the daemon in the {container.describe()} is not ready; `{logs}` says why")
        time.sleep(POLL_SECONDS)
    down = format_podium_command("down", container.data_dir)
    if daemon.stopping:
        raise CommandError(f"podium up: Podium is stopping in the {container.describe()}; `{down}` waits until it has")
    container.copy_kubeconfig()
    try:
        socket.create_connection((container.record.ports.host, container.record.ports.api), CONNECT_SECONDS).close()
    except OSError as error:
        raise CommandError(
            f"podium up: the daemon runs, but this machine cannot connect to {daemon.url} ({error.strerror or error}); "
            f"open that port, or run `{down}` and name another address of the engine's machine with --listen"
        ) from error
    return daemon


def _follow_until_interrupted(container: DaemonContainer) -> int:
    """Print the daemon's output until the container ends, and stop the container at Ctrl-C or SIGTERM."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        print("Ctrl-C stops it", flush=True)
        for line in container.engine.stream("logs", "--follow", "--tail=0", container.name):
            print(line, file=sys.stderr)
    except KeyboardInterrupt:
        stop_container(container)
    return int(container.engine.run("wait", container.name))
