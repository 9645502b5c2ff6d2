"""``podium join``: run a node of a cluster whose control plane is on another machine."""

from __future__ import annotations

import argparse
import asyncio
import re
import socket
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import msgspec

from orchestrator.cli.background import launch
from orchestrator.cli.hints import podium
from orchestrator.cli.terminal import CommandError
from orchestrator.cli.token import token
from orchestrator.client.joining import HASH
from orchestrator.daemon import datadir
from orchestrator.daemon.config import DEFAULT_PORT, RUNTIMES, ClusterConfig, document, load
from orchestrator.daemon.errors import ConfigError

if TYPE_CHECKING:
    from orchestrator.joining.record import Membership

NAME = re.compile(r"[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?")
EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "server",
        nargs="?",
        type=servers,
        help="https://HOST:PORT, or those of several members with commas between them; not needed to start again",
    )
    parser.add_argument("--token", type=token, help="from `podium token create` on the server")
    parser.add_argument("--ca-hash", "--discovery-token-ca-cert-hash", type=ca_hash, metavar="sha256:HEX")
    parser.add_argument("--detach", "-d", action="store_true", help="run in the background")
    parser.add_argument("--runtime", choices=RUNTIMES, help="what runs containers (default auto)")
    parser.add_argument("--node-name", type=node_name, metavar="NAME", help="default: the host name")
    parser.add_argument("--node-ip", metavar="ADDRESS", help="default: the address from which it reaches the server")
    parser.add_argument("--labels", type=labels, default={}, metavar="KEY=VALUE,...")
    parser.add_argument("--taints", type=taints, default=[], metavar="KEY=VALUE:EFFECT,...")
    parser.add_argument("--config", type=Path, help="a YAML file of settings, as for `podium up`")
    parser.add_argument("--data-dir", type=Path, default=datadir.default(), help="default ~/.podium")


def servers(text: str) -> list[str]:
    """Parses a comma-separated list of servers. Keeps their order and drops duplicates."""
    return list(dict.fromkeys(server(one.strip()) for one in text.split(",")))


def server(text: str) -> str:
    try:
        parts = urlsplit(text if "://" in text else f"https://{text}")
        port = parts.port or DEFAULT_PORT
    except ValueError as error:
        raise argparse.ArgumentTypeError(f"expected https://HOST:PORT, found {text!r}") from error
    if parts.scheme != "https" or not parts.hostname or parts.path.strip("/"):
        raise argparse.ArgumentTypeError(f"expected https://HOST:PORT, found {text!r}")
    host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
    return f"https://{host}:{port}"


def ca_hash(text: str) -> str:
    if HASH.fullmatch(text) is None:
        raise argparse.ArgumentTypeError("expected sha256: and 64 hexadecimal digits, as `podium token create` prints")
    return text


def node_name(text: str) -> str:
    if NAME.fullmatch(text) is None:
        raise argparse.ArgumentTypeError(f"expected lower-case letters, digits, '-' and '.', found {text!r}")
    return text


def labels(text: str) -> dict[str, str]:
    pairs = [item.partition("=") for item in text.split(",") if item]
    if not all(key and equals for key, equals, _ in pairs):
        raise argparse.ArgumentTypeError(f"expected KEY=VALUE,..., found {text!r}")
    return {key: value for key, _, value in pairs}


def taints(text: str) -> list[dict[str, str]]:
    found = []
    for item in filter(None, text.split(",")):
        pair, _, effect = item.rpartition(":")
        key, _, value = pair.partition("=")
        if not key or effect not in EFFECTS:
            raise argparse.ArgumentTypeError(
                f"expected KEY=VALUE:EFFECT with one of {', '.join(EFFECTS)}, found {item!r}"
            )
        found.append({"key": key, "effect": effect, **({"value": value} if value else {})})
    return found


def run(options: argparse.Namespace) -> int:
    from orchestrator.joining import record
    from orchestrator.joining.errors import JoinError
    from orchestrator.joining.process import joined
    from orchestrator.joining.process import run as run_node

    data_dir: Path = options.data_dir.expanduser().absolute()
    running = datadir.read_record(data_dir)
    if running is not None:
        stop = podium("down", data_dir)
        raise CommandError(f"podium join: Podium runs in {data_dir} · {running.url}; `{stop}` stops it")
    if (data_dir / "store").exists():
        raise CommandError(f"podium join: {data_dir} has a cluster of its own; choose another with --data-dir")
    held = record.read(data_dir)
    try:
        if held is None or options.token:
            began_anew(options, data_dir)
        elif options.server or options.config:
            held = moved(held, options.server, data_dir) if options.server else held
            record.write(data_dir, reconfigured(held, options, data_dir) if options.config else held)
    except JoinError as error:
        raise CommandError(f"podium join: {error}") from error
    if not options.detach:
        return run_node(data_dir)
    began = time.monotonic()
    made = launch("podium join", data_dir, ["orchestrator.joining", "--data-dir", str(data_dir)])
    membership = record.read(data_dir)
    assert membership is not None, "it has just started"
    print(joined(made, membership.name, time.monotonic() - began))
    return 0


def moved(held: Membership, urls: Sequence[str], data_dir: Path) -> Membership:
    """The node's join state with ``urls`` as its API servers. Raises ``JoinError`` if it knew none of them."""
    from orchestrator.joining.errors import JoinError

    if not {held.url, *held.others}.intersection(urls):
        raise JoinError(
            f"{data_dir} belongs to a node of {held.url}; `{podium('reset', data_dir)}` makes it forget that"
        )
    return msgspec.structs.replace(held, url=urls[0], others=tuple(urls[1:]))


def reconfigured(held: Membership, options: argparse.Namespace, data_dir: Path) -> Membership:
    """The node's join state with its settings read again. The runtime is kept: it holds the node's containers."""
    kept = {"runtime": held.settings.get("runtime", "auto")}
    return msgspec.structs.replace(held, settings=document(configured(options, data_dir)) | kept)


def began_anew(options: argparse.Namespace, data_dir: Path) -> None:
    """Join with a token. Raises ``JoinError``."""
    from orchestrator.joining.bootstrap import join
    from orchestrator.joining.discovery import discover_first

    if not (options.server and options.token and options.ca_hash):
        raise CommandError(
            "podium join: expected the server, --token and --ca-hash: `podium token create` on the server prints "
            "the whole command",
            code=2,
        )
    url, cluster = discover_first(options.server, options.ca_hash)
    membership = described(options, data_dir, url, cluster)
    try:
        data_dir.mkdir(parents=True, exist_ok=True, mode=0o700)
    except OSError as error:
        raise CommandError(
            f"podium join: cannot use {data_dir}: {error.strerror}; choose another with --data-dir"
        ) from error
    asyncio.run(join(data_dir, membership, options.token))


def configured(options: argparse.Namespace, data_dir: Path) -> ClusterConfig:
    config = ClusterConfig(data_dir=data_dir)
    try:
        if options.config:
            config = load(options.config, config)
        if options.runtime:
            config = replace(config, runtime=options.runtime)
    except ConfigError as error:
        raise CommandError(f"podium join: {error}", code=2) from error
    return config


def described(options: argparse.Namespace, data_dir: Path, url: str, cluster: Any) -> Membership:
    from orchestrator.composition.node_settings import node_settings
    from orchestrator.joining.record import Membership
    from orchestrator.kubelet.node import merged_taints

    config = configured(options, data_dir)
    name = options.node_name or socket.gethostname().lower()
    if NAME.fullmatch(name) is None:
        raise CommandError(f"podium join: the host name {name!r} cannot name a node: choose one with --node-name", 2)
    own, there = reached(url)
    return Membership(
        url=url,
        others=tuple(one for one in options.server if one != url),
        cluster=cluster,
        name=name,
        address=options.node_ip or own,
        server_address=there,
        labels=options.labels,
        taints=merged_taints(node_settings(config, name).taints, options.taints),
        settings=document(config),
    )


def reached(url: str) -> tuple[str, str]:
    """The local address that this machine uses to reach the server, and the server's address. Sends no packet."""
    parts = urlsplit(url)
    assert parts.hostname
    [(family, _, _, _, where), *_] = socket.getaddrinfo(parts.hostname, parts.port, type=socket.SOCK_DGRAM)
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect(where)
        return str(probe.getsockname()[0]), str(where[0])
