"""``podium up``: starts a cluster in the foreground or background, and prints one line when it is up."""

import argparse
import errno
import json
import sys
import time
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.cli import existing_paths, last_start
from orchestrator.cli.background import (
    MemberNotReady,
    remember_options,
    start_detached_daemon,
    wait_for_starting_daemon,
)
from orchestrator.cli.clusters import feature_options
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.clusters.contexts import connect_kubectl
from orchestrator.cli.clusters.files import check_not_partly_deleted, check_readable
from orchestrator.cli.container.detection import needs_container
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.start_protection import check_dropped_options
from orchestrator.cluster.config import (
    DEFAULT_PORT,
    RUNTIMES,
    ClusterConfig,
    document,
    load,
    parse_listen,
    parse_setting,
    parse_tls_names,
    placement,
    read_yaml_mapping,
)
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.disk_reserve import describe_needed_space
from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.daemon import datadir, named_clusters
from orchestrator.daemon.api_port import choose_default_port, find_reusable_port, read_last_port
from orchestrator.daemon.datadir import DataDirKind
from orchestrator.daemon.progress import format_duration
from orchestrator.store.archive.retention import ArchiveRetention

DEFAULT_HOST = "127.0.0.1"


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--detach", "-d", action="store_true", help="run in the background")
    last_options = parser.add_mutually_exclusive_group()
    last_options.add_argument(
        "--keep-options",
        action="store_true",
        help="keep the options of the last start, and change or add only those that are given",
    )
    last_options.add_argument(
        "--forget-options", action="store_true", help="drop all options of the last start, also its --config"
    )
    parser.add_argument(
        "--keep-context", action="store_true", help="add the cluster to your kubeconfig, but keep the current context"
    )
    parser.add_argument("--nodes", type=int, help="how many nodes (default 1)")
    parser.add_argument(
        "--runtime",
        choices=RUNTIMES,
        help="what runs containers (default auto: Docker, else containerd or CRI-O, else Podman, else processes)",
    )
    add_data_dir_arguments(parser, positional=True, creates=True)
    parser.add_argument(
        "--listen",
        help=f"HOST:PORT of the API (default: the last port, else 127.0.0.1:{DEFAULT_PORT} or a free port; "
        "port 0 means the last port or a free port)",
    )
    parser.add_argument(
        "--tls-san",
        action="append",
        metavar="NAME",
        help="a further host name or address of this machine, for the certificate of the API",
    )
    parser.add_argument("--node-ip", metavar="ADDRESS", help="an address of this machine for its only node")
    parser.add_argument(
        "--members",
        type=int,
        default=1,
        metavar="N",
        help="start a highly available control plane of N members (with --detach)",
    )
    parser.add_argument("--store", metavar="URL", help="etcd://HOST:PORT[,...]: use an existing etcd")
    parser.add_argument(
        "--place",
        metavar="PART=PROCESS,...",
        help="worker processes, such as scheduler=worker, api-server=each or none (default: chosen from 100 nodes on)",
    )
    parser.add_argument(
        "--join", type=Path, metavar="DIR", help="start the member that `podium store member add` prepared in DIR"
    )
    parser.add_argument(
        "--manifests",
        action="append",
        type=parse_manifests_argument,
        metavar="PATH",
        help="apply this file or folder at the start and when it changes, as the data directory's folder manifests is",
    )
    feature_options.add_feature_arguments(parser)
    for verb, effect in (("enable", "run besides the default ones"), ("disable", "turn off")):
        parser.add_argument(
            f"--{verb}-admission-plugins", action="append", metavar="NAME,...", help=f"admission plugins to {effect}"
        )
    parser.add_argument(
        "--token-auth-file", type=parse_file_argument, metavar="FILE", help="a CSV file of static bearer tokens"
    )
    parser.add_argument(
        "--config", type=last_start.parse_path_argument, help="a YAML file of settings; the options above win over it"
    )
    parser.add_argument(
        "--demo", type=Path, metavar="FILE", help="apply this manifest and show it become ready (with --detach)"
    )


def parse_file_argument(text: str) -> str:
    return str(last_start.parse_path_argument(text))


def parse_manifests_argument(text: str) -> str:
    if not Path(text).expanduser().exists():
        raise argparse.ArgumentTypeError(f"there is no file or folder {text}")
    return parse_file_argument(text)


def run(options: argparse.Namespace) -> int:
    try:
        return start_cluster(options)
    except StartError as error:
        raise CommandError(f"podium up: {error}") from error
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
        advice = describe_needed_space(data_dir := select_data_dir(options), options.members)
        raise CommandError(f"podium up: the disk of {data_dir} is full; {advice}") from error


def start_cluster(options: argparse.Namespace) -> int:
    options.data_dir = options.join or options.data_dir
    try:
        check_not_partly_deleted("podium up", select_data_dir(options))
        check_readable("podium up", select_data_dir(options))
        options, config = resolve_start_options(options)
    except ConfigError as error:
        raise CommandError(f"podium up: {error}", code=2) from error
    for warning in feature_options.list_feature_warnings(config.apiserver):
        print(f"podium up: {warning}", file=sys.stderr)
    assert config.data_dir is not None
    if needs_container(config.data_dir, config.runtime):
        from orchestrator.cli.container.start import start_in_container

        return start_in_container(options, config)
    if options.join:
        from orchestrator.cli import members

        config = members.load_joining_config(config, options.join)
    assert config.data_dir is not None
    contents = datadir.inspect_data_dir(config.data_dir)
    check_data_dir(contents, config, options.members)
    if options.members != 1 or contents.kind is DataDirKind.GROUP:
        return start_members(options, config)
    if contents.kind is DataDirKind.MEMBER:
        from orchestrator.cli import members

        members.start_added_members(config)
        config = members.load_joining_config(config, contents.path)
        assert config.data_dir is not None
    if config.kubelet.get("nodes") and (foreign_nodes := find_foreign_nodes(config)):
        print(
            f"podium up: kubelet.nodes names {', '.join(foreign_nodes)}, which this machine does not run",
            file=sys.stderr,
        )
    try:
        return start_daemon(options, config)
    except MemberNotReady as notice:
        print(notice)
        return 0


def start_daemon(options: argparse.Namespace, config: ClusterConfig) -> int:
    """Start the daemon of ``config`` unless it runs, and say how to use it. Raises ``CommandError``."""
    assert config.data_dir is not None
    running = wait_for_starting_daemon(config.data_dir)
    if running is not None and running.stopping:
        down_command = format_podium_command("down", config.data_dir)
        raise CommandError(f"podium up: Podium is stopping in {config.data_dir}; `{down_command}` waits until it has")
    if running is None:
        warn_of_port_change(config)
    if running is None and not options.detach:
        from orchestrator.daemon.process import run_daemon as run_daemon

        return run_daemon(config, on_started=partial(finish_foreground_start, config.data_dir, options))
    if running is None:
        began = time.monotonic()
        with remember_options(config.data_dir, last_start.extract_start_options(options)):
            running = start_detached_daemon(config)
        print(running.startup_message(time.monotonic() - began))
    else:
        print(f"Podium is up already · {running.url} · pid {running.pid}{running.format_degradations()}")
        if names := find_unapplied_settings(config, running):
            print(describe_unapplied_settings(names, config, running))
    kubectl_command = connect_kubectl(config.data_dir, options)
    if options.demo:
        from orchestrator.cli.demo import run_demo

        run_demo(options.demo, datadir.find_admin_kubeconfig(config.data_dir), is_named=bool(config.name))
    print(
        f"next: {kubectl_command} · "
        f"{format_podium_command('status', config.data_dir)} · {format_podium_command('down', config.data_dir)}"
    )
    return 0


def describe_unapplied_settings(names: list[str], config: ClusterConfig, running: datadir.DaemonRecord) -> str:
    """Advise stopping the daemon, unless the next start would refuse the settings."""
    import asyncio

    from orchestrator.daemon.runtime_choice import check_runtime_change
    from orchestrator.daemon.setting_changes import check_changes_before_stop

    assert config.data_dir is not None
    kept = f"it keeps its {', '.join(names)}"
    try:
        check_changes_before_stop(config, running)
        if "runtime" in names:
            asyncio.run(check_runtime_change(config, running.runtime))
    except StartError as refusal:
        return f"{kept}: {refusal}"
    return f"{kept}: to change that, `{format_podium_command('down', config.data_dir)}` first, and repeat this command"


def warn_of_port_change(config: ClusterConfig) -> None:
    assert config.data_dir is not None
    assert config.listen is not None
    (host, port), last_port = config.listen, read_last_port(config.data_dir)
    if not port and last_port and not find_reusable_port(config.data_dir, host):
        print(f"podium up: port {last_port} is in use, so the cluster and its kubeconfigs get another", file=sys.stderr)


def finish_foreground_start(data_dir: Path, options: argparse.Namespace) -> None:
    last_start.save_start_options(data_dir, last_start.extract_start_options(options))
    connect_kubectl(data_dir, options)


def check_data_dir(contents: datadir.DataDirContents, config: ClusterConfig, member_count: int) -> None:
    """Raise ``CommandError`` if this start would found an empty cluster on top of the existing one."""
    path, kind = contents.path, contents.kind
    reset = format_podium_command("reset", path)
    if kind is DataDirKind.EMPTY or (member_count == 1 and contents.find_running_daemons()):
        return
    if kind is DataDirKind.RESTORING:
        remedy = "run `podium backup restore` again"
    elif kind is DataDirKind.NODE:
        remedy = f"`{format_podium_command('join', path)}` starts it; for a new cluster, choose another --data-dir"
    elif member_count != 1 and kind is not DataDirKind.GROUP:
        remedy = "start it without --members; `podium token create --control-plane` then adds members"
    elif config.store and contents.list_logs():
        remedy = f"its state is not in {config.store}, so start it without that store, or run `podium store move`"
    elif kind is DataDirKind.EXTERNAL and not config.store:
        from orchestrator.daemon.setting_changes import check_not_moved

        check_not_moved(path, config.store)
        remedy = f"name its etcd with --store, restore its log or a backup, or delete it and its volumes with `{reset}`"
    else:
        return
    raise CommandError(f"podium up: {path} holds {kind.value}: {remedy}")


def resolve_start_options(options: argparse.Namespace) -> tuple[argparse.Namespace, ClusterConfig]:
    """The options to start with, and their configuration. Raises ``ConfigError``.

    Without any, those of the last start apply, or for a member those of its group. Otherwise ``--keep-options`` adds
    the options to these. Without it, a start that drops a protective option is refused, and others are named.
    """
    current = last_start.extract_start_options(options)
    if current and options.keep_options:
        options = add_last_options(options)
        command_line = last_start.format_command_line(last_start.extract_start_options(options))
        print(f"podium up: with {command_line}", file=sys.stderr)
        return options, build_cluster_config(options)
    config = build_cluster_config(options)
    assert config.data_dir is not None
    if options.forget_options or datadir.read_record(config.data_dir) is not None:
        return options, config
    last = last_start.load_absolute_options(config.data_dir)
    if last and not current:
        if problem := last_start.explain_missing_files(config.data_dir):
            raise CommandError(f"podium up: {'; '.join(problem)}", code=2)
        options = last_start.apply_last_options(options, last, config.data_dir)
        command_line = last_start.format_command_line(last_start.extract_start_options(options))
        print(f"podium up: as at the last start, with {command_line}", file=sys.stderr)
        return options, build_cluster_config(options)
    if not current and (member_config := find_config_in_group(options, config.data_dir)):
        print(f"podium up: with the options of the group in {config.data_dir.parent}", file=sys.stderr)
        return options, member_config
    check_dropped_options(current, config)
    if dropped := last_start.find_dropped_options(last, current):
        print(
            f"podium up: unlike the last start, without {last_start.format_command_line(dropped)}; "
            "--keep-options changes only the options that you give",
            file=sys.stderr,
        )
    return options, config


def add_last_options(options: argparse.Namespace) -> argparse.Namespace:
    """Return ``options`` together with those that a start without options would use. Raises ``ConfigError``."""
    data_dir = select_data_dir(options)
    if last_start.are_options_damaged(data_dir):
        remedy = "give all options instead, and --forget-options"
        raise ConfigError("--keep-options", f"{data_dir / last_start.FILE} is damaged; {remedy}")
    last = last_start.load_absolute_options(data_dir)
    without_options = argparse.Namespace(**vars(options) | dict.fromkeys(last_start.OPTIONS))
    if not last and (member := find_config_in_group(without_options, data_dir)):
        own_options = {"nodes": member.nodes, "listen": document(member)["listen"]}
        last = last_start.load_absolute_options(data_dir.parent) | own_options
    merged = last_start.merge_start_options(last, last_start.extract_start_options(options))
    return last_start.apply_last_options(options, merged, data_dir)


def find_config_in_group(
    options: argparse.Namespace, member_dir: Path, *, with_removed: bool = False
) -> ClusterConfig | None:
    """The configuration that a start of the parent directory gives to ``member_dir``; None if it gives none."""
    group_dir = member_dir.parent
    if member_dir not in datadir.list_member_directories(group_dir):
        return None
    from orchestrator.cli import members

    group_options = last_start.apply_last_options(options, last_start.load_start_options(group_dir), group_dir)
    group_config = build_cluster_config(group_options)
    if (group_dir / datadir.FOUNDERS_FILE).exists():
        configs = members.build_member_configs(
            group_config, members.count_founders(group_dir), with_removed=with_removed
        )
    elif datadir.inspect_data_dir(group_dir).kind is DataDirKind.MEMBER:
        configs = members.build_added_member_configs(group_config)
    else:
        return None
    config = next((config for config in configs if config.data_dir == member_dir), None)
    if config is not None and datadir.inspect_data_dir(member_dir).kind is DataDirKind.EMPTY:
        raise CommandError(f"podium up: {member_dir} belongs to the group in {group_dir}, but has no data")
    return config


def start_members(options: argparse.Namespace, config: ClusterConfig) -> int:
    from orchestrator.cli import members

    assert config.data_dir is not None
    if not options.detach:
        raise CommandError("podium up: several members run in the background: give --detach", code=2)
    began = time.monotonic()
    count = members.count_founders(config.data_dir) if options.members == 1 else options.members
    configs, start_options = members.build_member_configs(config, count), last_start.extract_start_options(options)
    running = datadir.inspect_data_dir(config.data_dir).find_running_daemons()
    has_changes = start_options != last_start.load_absolute_options(config.data_dir)
    with remember_options(config.data_dir, start_options):
        records = members.start_all_members(configs, config.data_dir)
    urls = " ".join(record.url for record in records)
    print(
        f"Podium {records[0].version} is up in {format_duration(time.monotonic() - began)} "
        f"· {len(records)} members · {urls}{records[0].format_degradations()}"
    )
    stop = format_podium_command("down", config.data_dir)
    if running and has_changes:
        print(f"the members that ran already keep their earlier options until `{stop}`")
    print(f"next: {connect_kubectl(config.data_dir, options)} · {stop}")
    return 0


def find_foreign_nodes(config: ClusterConfig) -> list[str]:
    """The nodes that have settings in the configuration but do not run in this daemon.

    They are not an error, because joined machines may share the configuration file.
    """
    from orchestrator.cluster.membership import list_node_names

    return sorted(config.kubelet["nodes"].keys() - set(list_node_names(config)))


def find_unapplied_settings(config: ClusterConfig, running: datadir.DaemonRecord) -> list[str]:
    """The requested settings that a running daemon does not have."""
    defaults = document(ClusterConfig(config.data_dir, ("127.0.0.1", DEFAULT_PORT), history=ArchiveRetention()))
    requested: dict[str, Any] = json.loads(json.dumps(document(config)))
    running_settings = running.settings or requested
    if config.listen in ((DEFAULT_HOST, 0), (str(running_settings.get("listen")).rpartition(":")[0].strip("[]"), 0)):
        del requested["listen"]
    return [name for name, value in requested.items() if value not in (defaults.get(name), running_settings.get(name))]


def select_data_dir(options: argparse.Namespace) -> Path:
    """The data directory of the command line, else that of the configuration file, else the default."""
    data_dir: Path | None = options.data_dir
    if data_dir is None and options.config:
        setting = read_yaml_mapping("config", options.config).get("dataDir")
        data_dir = existing_paths.resolve_data_dir(setting, options.config) if isinstance(setting, str) else None
    return (data_dir or datadir.default_data_dir()).expanduser().absolute()


def build_cluster_config(options: argparse.Namespace) -> ClusterConfig:
    """The configuration from the defaults, the file and the command line; later ones win."""
    data_dir = select_data_dir(options)
    config = ClusterConfig(data_dir=data_dir, kernel=may_change_network(), history=ArchiveRetention())
    if options.config:
        config = load(options.config, config)
    overrides: dict[str, Any] = {name: getattr(options, name) for name in ("nodes", "runtime", "store")}
    overrides["node_address"] = options.node_ip
    if config.encryption_keys:
        setting = read_yaml_mapping("config", options.config)["encryptionKeys"]
        contents = datadir.inspect_data_dir(data_dir)
        overrides["encryption_keys"] = existing_paths.find_key_file(setting, options.config.parent, contents)
    if options.listen:
        overrides["listen"] = parse_listen(options.listen)
    if options.tls_san:
        overrides["tls_names"] = (*config.tls_names, *parse_tls_names(options.tls_san))
    if options.manifests:
        overrides["manifests"] = (*config.manifests, *parse_setting("manifests", options.manifests, Path()))
    if flags := feature_options.collect_flags(options, last_start.APISERVER_FLAGS_BY_OPTION):
        overrides["apiserver"] = feature_options.check_flags(config.apiserver | flags, flags)
    if options.place:
        overrides["place"] = {**config.place, **placement(options.place)}
    config = replace(config, **{name: value for name, value in overrides.items() if value is not None})
    listen = config.listen or (DEFAULT_HOST, choose_default_port(data_dir, DEFAULT_HOST))
    return replace(
        config, data_dir=data_dir, listen=listen, name=named_clusters.get_cluster_name(data_dir) or config.name
    )
