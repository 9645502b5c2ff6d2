"""Interprets the options of ``podium join`` that nodes and members have in common."""

import argparse
import socket
from dataclasses import replace
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.last_start import parse_path_argument
from orchestrator.client.nodes.joining import NODE_NAME_SYNTAX
from orchestrator.cluster.config import ClusterConfig, load
from orchestrator.cluster.errors import ConfigError


def require_token(options: argparse.Namespace) -> None:
    if not (options.server and options.token and options.ca_hash):
        raise CommandError(
            "podium join: expected the server, --token and --ca-hash: `podium token create` on the server prints "
            "the whole command",
            code=2,
        )


def choose_node_name(options: argparse.Namespace) -> str:
    name = options.node_name or socket.gethostname().lower()
    if NODE_NAME_SYNTAX.fullmatch(name) is None:
        raise CommandError(f"podium join: the host name {name!r} cannot name a node: choose one with --node-name", 2)
    return name


def load_node_config(options: argparse.Namespace, data_dir: Path) -> ClusterConfig:
    config = ClusterConfig(data_dir=data_dir)
    try:
        if options.config:
            config = load(parse_path_argument(str(options.config)), config)
        if options.runtime:
            config = replace(config, runtime=options.runtime)
    except ConfigError as error:
        raise CommandError(f"podium join: {error}", code=2) from error
    return config
