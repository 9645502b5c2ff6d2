"""``podium up``: starts a cluster in the foreground or background, and prints one line when it is up."""

from __future__ import annotations

import argparse
import json
import sys
import time
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.cli import last_start
from orchestrator.cli.background import detach
from orchestrator.cli.hints import podium, select
from orchestrator.cli.terminal import CommandError, duration
from orchestrator.daemon import datadir
from orchestrator.daemon.config import (
    DEFAULT_PORT,
    RUNTIMES,
    ClusterConfig,
    document,
    load,
    parse_listen,
    placement,
    tls_names,
)
from orchestrator.daemon.errors import ConfigError
from orchestrator.daemon.privileges import may_change_network
from orchestrator.store.archive.keeping import Keeping


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--detach", "-d", action="store_true", help="run in the background")
    parser.add_argument("--nodes", type=int, help="how many nodes (default 1)")
    parser.add_argument(
        "--runtime",
        choices=RUNTIMES,
        help="what runs containers (default auto: Docker, else containerd or CRI-O, else processes)",
    )
    parser.add_argument("--data-dir", type=Path, help="where its state lives (default ~/.podium)")
    parser.add_argument(
        "--listen", help=f"HOST:PORT of the API (default 127.0.0.1:{DEFAULT_PORT}; port 0 takes a free one)"
    )
    parser.add_argument(
        "--tls-san",
        action="append",
        metavar="NAME",
        help="a further host name or address of this machine, for the certificate of the API",
    )
    parser.add_argument(
        "--members",
        type=int,
        default=1,
        metavar="N",
        help="N daemons that are one control plane and outlive the loss of less than half of them (with --detach)",
    )
    parser.add_argument("--store", metavar="URL", help="etcd://HOST:PORT[,...]: keep the state in an etcd that runs")
    parser.add_argument(
        "--place", metavar="PART=PROCESS,...", help="run components in worker processes, as scheduler=worker"
    )
    parser.add_argument(
        "--join", type=Path, metavar="DIR", help="be the member whose directory podium store member add has made"
    )
    parser.add_argument("--config", type=Path, help="a YAML file of settings; the options above win over it")
    parser.add_argument(
        "--demo", type=Path, metavar="FILE", help="apply this manifest and show it become ready (with --detach)"
    )


def run(options: argparse.Namespace) -> int:
    try:
        options, config = with_last_start(options)
    except ConfigError as error:
        raise CommandError(f"podium up: {error}", code=2) from error
    if options.join:
        from orchestrator.cli import members

        config = members.joining(config, options.join)
    assert config.data_dir is not None
    if options.members != 1:
        return up_together(options, config)
    if (config.data_dir / "joined" / "node.json").exists():
        raise CommandError(
            f"podium up: {config.data_dir} belongs to a node of another machine's cluster: "
            f"`{podium('join', config.data_dir)}` starts it, "
            f"`{podium('reset', config.data_dir)}` makes it forget that"
        )
    if config.kubelet.get("nodes") and (strangers := other_nodes(config)):
        print(
            f"podium up: kubelet.nodes names {', '.join(strangers)}, which this machine does not run", file=sys.stderr
        )
    running = datadir.read_record(config.data_dir)
    if running is not None and running.stopping:
        wait = podium("down", config.data_dir)
        raise CommandError(f"podium up: Podium is stopping in {config.data_dir}; `{wait}` waits until it has")
    remember = partial(last_start.write, config.data_dir, last_start.given(options))
    if running is None and not options.detach:
        from orchestrator.daemon.process import run as run_daemon

        return run_daemon(config, started=remember)
    if running is None:
        began = time.monotonic()
        running = detach(config)
        remember()
        print(running.came_up(time.monotonic() - began))
    else:
        print(f"Podium is up already · {running.url} · pid {running.pid}")
        if names := not_applied(config, running):
            print(f"it keeps its {', '.join(names)}: to change that, `{podium('down', config.data_dir)}` first")
    if options.demo:
        from orchestrator.cli.demo import show

        show(options.demo, config.data_dir / "kubeconfig")
    print(
        f"next: {select(config.data_dir / 'kubeconfig')} && kubectl get pods · "
        f"{podium('status', config.data_dir)} · {stop_words(options, config.data_dir)}"
    )
    return 0


def with_last_start(options: argparse.Namespace) -> tuple[argparse.Namespace, ClusterConfig]:
    """The options to start with, and their configuration. Raises ``ConfigError``.

    Without any, those of the last start apply. Otherwise the user is told which of them no longer do.
    """
    config = configured(options)
    assert config.data_dir is not None
    if options.join or options.members != 1 or datadir.read_record(config.data_dir) is not None:
        return options, config
    last, now = last_start.read(config.data_dir), last_start.given(options)
    if last and not now:
        print(f"podium up: as at the last start, with {last_start.command_line(last)}", file=sys.stderr)
        options = last_start.repeated(options, last, config.data_dir)
        return options, configured(options)
    if dropped := {name: value for name, value in last.items() if name not in now}:
        print(f"podium up: unlike the last start, without {last_start.command_line(dropped)}", file=sys.stderr)
    return options, config


def up_together(options: argparse.Namespace, config: ClusterConfig) -> int:
    from orchestrator.cli import members

    assert config.data_dir is not None
    if not options.detach:
        raise CommandError("podium up: several members run in the background: give --detach", code=2)
    began = time.monotonic()
    records = members.detach_all(members.plan(config, options.members), config.data_dir)
    urls = " ".join(record.url for record in records)
    print(
        f"Podium {records[0].version} is up in {duration(time.monotonic() - began)} · {len(records)} members · {urls}"
    )
    stop = stop_words(options, config.data_dir)
    print(f"next: {select(config.data_dir / 'kubeconfig')} && kubectl get pods · {stop}")
    return 0


def other_nodes(config: ClusterConfig) -> list[str]:
    """The nodes that have settings in the configuration but do not run in this daemon.

    They are not an error, because joined machines may share the configuration file.
    """
    from orchestrator.composition.membership import node_names

    return sorted(config.kubelet["nodes"].keys() - set(node_names(config)))


def not_applied(config: ClusterConfig, running: datadir.DaemonRecord) -> list[str]:
    """The settings that were asked for, and that a running daemon does not have."""
    usual = document(ClusterConfig(config.data_dir, ("127.0.0.1", DEFAULT_PORT), history=Keeping()))
    asked: dict[str, Any] = json.loads(json.dumps(document(config)))
    held = running.settings or asked
    return [name for name, value in asked.items() if value not in (usual.get(name), held.get(name))]


def stop_words(options: argparse.Namespace, data_dir: Path) -> str:
    return "make down" if options.demo else podium("down", data_dir)


def configured(options: argparse.Namespace) -> ClusterConfig:
    """The configuration from the defaults, the file and the command line; later ones win."""
    listen, kernel = ("127.0.0.1", DEFAULT_PORT), may_change_network()
    config = ClusterConfig(data_dir=datadir.default(), listen=listen, kernel=kernel, history=Keeping())
    if options.config:
        config = load(options.config, config)
    given: dict[str, Any] = {name: getattr(options, name) for name in ("nodes", "runtime", "data_dir", "store")}
    if options.listen:
        given["listen"] = parse_listen(options.listen)
    if options.tls_san:
        given["tls_names"] = (*config.tls_names, *tls_names(options.tls_san))
    if options.place:
        given["place"] = {**config.place, **placement(options.place)}
    config = replace(config, **{name: value for name, value in given.items() if value is not None})
    assert config.data_dir is not None
    return replace(config, data_dir=config.data_dir.expanduser().absolute())
