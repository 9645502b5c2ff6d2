"""``podium service install|uninstall``: lets systemd run the daemon. ``unit`` has the text of the unit."""

import argparse
import os
import re
import subprocess
import sys
from pathlib import Path

from orchestrator.cli import down, last_start, up
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import needs_container
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_kubeconfig_export, format_podium_command
from orchestrator.cli.service.unit import HEADER, format_environment_file, format_unit
from orchestrator.cli.start_protection import check_dropped_options
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon import datadir, named_clusters
from orchestrator.daemon.datadir import DataDirKind
from orchestrator.daemon.encryption_key import record_key_file
from orchestrator.private_files import create_private_directory, write_private_file

SYSTEM_UNIT_DIRECTORY = Path("/etc/systemd/system")
INHERITED_VARIABLES = ("PATH", "DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "CONTAINER_RUNTIME_ENDPOINT")
"""The variables that select the daemon's programs and container engine. The unit gets their current values."""
PROXY_VARIABLES = (
    *("HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"),
    *("SSL_CERT_FILE", "SSL_CERT_DIR"),
)
"""Their values go into a private file beside the unit, because the URL of a proxy can have a password."""
PROXY_FILE_SUFFIX = ".env"


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "Options after -- are passed to `podium up`. Without them, those of the last start apply."
    parser.add_argument("action", choices=("install", "uninstall"), help="what to do")
    parser.add_argument(
        "--user", action="store_true", help="use this user's service manager (the default without root)"
    )
    parser.add_argument(
        "--name", type=parse_unit_name, help="name of the unit (default podium, or podium-NAME for a named cluster)"
    )
    add_data_dir_arguments(parser, creates=True)
    parser.add_argument("--print", action="store_true", help="with install: print the unit and change nothing")


def parse_unit_name(text: str) -> str:
    if not re.fullmatch(r"\w[\w.-]*", text, re.ASCII):
        raise argparse.ArgumentTypeError(f"expected letters, digits, dots and hyphens, found {text!r}")
    return text.removesuffix(".service")


def run(options: argparse.Namespace) -> int:
    user = options.user or os.geteuid() != 0
    config_home = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    cluster_name = named_clusters.get_cluster_name(options.data_dir) if options.data_dir else ""
    unit_name = options.name or named_clusters.format_context_name(cluster_name)
    path = (config_home / "systemd" / "user" if user else SYSTEM_UNIT_DIRECTORY) / f"{unit_name}.service"
    if options.action == "uninstall":
        if options.print or options.after:
            raise CommandError("podium service: --print and the options of `podium up` need install", code=2)
        uninstall_unit(path, user=user)
        return 0
    config, daemon_arguments = build_daemon_arguments(options.data_dir, options.after)
    data_dir = config.data_dir
    assert data_dir is not None
    environment = {name: os.environ[name] for name in INHERITED_VARIABLES if os.environ.get(name)}
    if "DOCKER_CONFIG" in environment:
        environment["DOCKER_CONFIG"] = os.path.abspath(environment["DOCKER_CONFIG"])
    command = [sys.executable, "-P", "-m", "orchestrator.cli.main", *daemon_arguments]
    proxy = {name: os.environ[name] for name in PROXY_VARIABLES if os.environ.get(name)}
    proxy_file = path.with_suffix(PROXY_FILE_SUFFIX)
    has_proxy = proxy or os.path.exists(proxy_file)  # sudo removes the variables, which must not end their use.
    unit = format_unit(command, data_dir, environment, user=user, private_file=proxy_file if has_proxy else None)
    if options.print:
        print(unit, end="")
        if proxy:
            print(f"podium service: without --print, {proxy_file} gets {', '.join(proxy)}", file=sys.stderr)
    else:
        if config.encryption_keys and config.encryption_keys.exists() and data_dir.exists():
            record_key_file(data_dir, config.encryption_keys)  # The file may have been found in the working directory.
        install_unit(path, unit, data_dir, proxy, user=user)
    return 0


def build_daemon_arguments(data_dir: Path | None, up_arguments: list[str]) -> tuple[ClusterConfig, list[str]]:
    """The configuration, and the arguments of a ``podium`` command that runs its daemon from any directory."""
    parser = argparse.ArgumentParser(prog="podium service install --", allow_abbrev=False)
    up.arguments(parser)
    options = parser.parse_args(up_arguments, argparse.Namespace(data_dir=data_dir))
    if options.cluster:
        raise CommandError("podium service: select the cluster with --cluster NAME, before --", code=2)
    if options.detach or options.members != 1 or options.demo or options.join:
        raise CommandError("podium service: a unit cannot use --detach, --members, --join or --demo", code=2)
    try:
        given = last_start.extract_start_options(options)
        if options.keep_options or not (given or options.forget_options):
            options = up.add_last_options(options)
        config = up.build_cluster_config(options)
        if given and not options.forget_options:
            check_dropped_options(last_start.extract_start_options(options), config)
    except ConfigError as error:
        raise CommandError(f"podium service: {error}", code=2) from error
    data_dir = config.data_dir
    assert data_dir is not None
    if needs_container(data_dir, config.runtime):
        reason = "needs no unit, because the engine restarts the container that `podium up --detach` creates"
        raise CommandError(f"podium service: a daemon in a container {reason}", code=2)
    kind = datadir.inspect_data_dir(data_dir).kind
    if kind is DataDirKind.GROUP or (kind is DataDirKind.NODE and up_arguments):
        remedy = "give no options" if kind is DataDirKind.NODE else "install a unit for each directory member-N"
        raise CommandError(f"podium service: {data_dir} holds {kind.value}: {remedy}", code=2)
    start_arguments = last_start.list_arguments(last_start.extract_start_options(options)) if given else []
    if options.forget_options:
        start_arguments.append("--forget-options")
    verb = "join" if kind is DataDirKind.NODE else "up"
    return config, [verb, *start_arguments, "--data-dir", str(data_dir)]


def install_unit(path: Path, unit: str, data_dir: Path, proxy: dict[str, str], *, user: bool) -> None:
    """Write, enable and start the unit. A daemon that runs already hands its containers over."""
    check_unit_owner(path)
    mounts_line = next(line for line in unit.splitlines() if line.startswith("RequiresMountsFor="))
    if path.exists() and mounts_line not in path.read_text().splitlines():
        raise CommandError(f"podium service: {path} runs another data directory; uninstall it or choose another --name")
    run_systemctl("daemon-reload", user=user)  # Without systemd, this fails before anything has changed.
    create_private_directory(path.parent)
    proxy_file = path.with_suffix(PROXY_FILE_SUFFIX)
    if proxy:
        write_private_file(proxy_file, os.fsencode(format_environment_file(proxy)))
    write_private_file(path.resolve(), unit.encode(), mode=0o644)  # systemd shows every unit to all users.
    run_systemctl("daemon-reload", user=user)
    run_systemctl("enable", path.name, user=user)
    if datadir.read_record(data_dir) is not None:
        stop_options = argparse.Namespace(data_dir=data_dir, keep_containers=True, shutdown=False, grace_period=None)
        down.stop_daemon(stop_options, data_dir)
    logs_command = format_podium_command("logs --daemon", data_dir)
    run_systemctl("restart", path.name, user=user, hint=f"; `{logs_command}` says why")
    print(f"installed and started {path}")
    if proxy_file.exists():
        print(f"it takes its proxy variables from {proxy_file}")
    if user:
        print("it runs while you are logged in; after `loginctl enable-linger` it starts at boot")
    print(f"next: {format_kubeconfig_export(data_dir / 'kubeconfig')} && kubectl get pods · {logs_command}")


def uninstall_unit(path: Path, *, user: bool) -> None:
    if not path.exists():
        print(f"there is no {path}")
        return
    check_unit_owner(path)
    run_systemctl("disable", "--now", path.name, user=user)
    path.unlink()
    path.with_suffix(PROXY_FILE_SUFFIX).unlink(missing_ok=True)
    run_systemctl("daemon-reload", user=user)
    print(f"removed {path} · containers keep running: `podium up` adopts them, `podium reset` deletes the cluster")


def check_unit_owner(path: Path) -> None:
    if path.exists() and not path.read_bytes().startswith(HEADER.encode()):
        raise CommandError(
            f"podium service: {path} was not written by this command; remove it or choose another --name"
        )


def run_systemctl(*arguments: str, user: bool, hint: str = "") -> None:
    command = ["systemctl", *(["--user"] if user else []), *arguments]
    try:
        result = subprocess.run(command, capture_output=True, text=True)
    except FileNotFoundError:
        raise CommandError("podium service: found no systemctl; this command needs systemd") from None
    if result.returncode:
        reason = result.stderr.strip().partition("\n")[0].removesuffix(".")
        raise CommandError(f"podium service: `{' '.join(command)}` failed: {reason}{hint}")
