"""``podium store serve``: run only a store and its etcd gateway until SIGTERM or SIGINT.

With ``--member`` it is one member of a replicated store; each member is a process with its own data directory.
"""

import argparse
import asyncio
import os
import signal
import time
from functools import partial
from pathlib import Path

from actors.errors import StartFailed
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, parse_listen
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.daemon.log.setup import configure_logging
from orchestrator.daemon.memory.housekeeper import MemoryHousekeeper
from orchestrator.daemon.process import tune_process
from orchestrator.pki.errors import PkiError

DEFAULT_LISTEN = "127.0.0.1:2379"
"""etcd's default port."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--listen", default=DEFAULT_LISTEN, help=f"HOST:PORT (default {DEFAULT_LISTEN})")
    parser.add_argument("--quota-bytes", type=int, help="maximum size of keys and history (0: unlimited)")
    parser.add_argument("--member", type=int, default=0, help="the number of this member in --members")
    parser.add_argument(
        "--members", default="", metavar="1=HOST:PORT,2=...", help="addresses at which the members reach each other"
    )
    parser.add_argument(
        "--authority",
        type=Path,
        metavar="DIR",
        help="directory of the members' common ca.crt and ca.key, created if missing",
    )


def run(options: argparse.Namespace) -> int:
    try:
        config = build_store_config(options)
    except (ConfigError, PkiError, ValueError) as error:
        raise CommandError(f"podium store serve: {error}", code=2) from error
    tune_process()
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            runner.run(serve_store(config, options.quota_bytes, options.authority))
    except (StartFailed, OSError) as error:
        raise CommandError(f"podium store serve: {_find_root_cause(error)}") from error
    return 0


def _find_root_cause(error: BaseException) -> BaseException:
    while isinstance(error, StartFailed) and error.__cause__ is not None:
        error = error.__cause__
    return error


def build_store_config(options: argparse.Namespace) -> ClusterConfig:
    """The configuration from the options. For a member of a group also creates its keys. Raises ``ConfigError``."""
    listen, members = parse_listen(options.listen), _parse_members(options.members)
    config = ClusterConfig(data_dir=options.data_dir, listen=listen, nodes=0, member=options.member, members=members)
    if config.member:
        from orchestrator.cluster.keys import ensure_member_certificate

        assert config.data_dir is not None
        ensure_member_certificate(
            options.authority or config.data_dir / "pki", config.data_dir / "pki", config.member, time.time()
        )
    return config


def _parse_members(text: str) -> dict[int, str]:
    """Parse ``1=HOST:PORT,2=...`` to addresses by member number. Raises ``ConfigError``."""
    members = {}
    for entry in filter(None, text.split(",")):
        number, _, address = entry.partition("=")
        if not number.isdigit() or ":" not in address:
            raise ConfigError("members", f"expected NUMBER=HOST:PORT, found {entry!r}")
        host, port = parse_listen(address)
        members[int(number)] = f"tcp://{host}:{port}"
    return members


async def serve_store(config: ClusterConfig, quota_bytes: int | None, authority: Path | None = None) -> None:
    configure_logging()
    from actors import Mailbox, System, child, rest_for_one
    from orchestrator.cluster import membership
    from orchestrator.cluster.members.certificate import MemberCertificateRenewer, list_renewal_problems
    from orchestrator.cluster.members.connector import CONNECTOR_NAME, PeerConnector, PeerSettings
    from orchestrator.cluster.specs import RESTART_BACKOFF, build_component_spec, build_supervisor
    from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
    from orchestrator.store.log.connection import connect_inline
    from orchestrator.store.log.sqlite_log import RESERVED_BYTES, SqliteLog
    from orchestrator.store.protocol import SetQuota
    from orchestrator.store.store import Store

    stopped = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stopped.set)
    assert config.data_dir is not None
    assert config.listen is not None
    path = str(config.data_dir / "store" / "log.sqlite")
    async with System(membership.format_system_name(config.member) if config.member else "store") as system:
        log = SqliteLog(path, reserved_bytes=RESERVED_BYTES, connect=connect_inline)
        name, member_group = membership.format_store_name(config), membership.build_raft_group(system, config)
        store = child(
            lambda: Store(log, member=name, group=member_group),
            name="store",
            mailbox=Mailbox(8192),
            later=8192,
            backoff=RESTART_BACKOFF,
        )
        ref = system.ref(membership.STORE_PATH)
        parts = [store]
        if config.member:
            peers = PeerSettings.from_config(config, membership.load_member_security(config))
            await peers.listen(system)
            parts.append(build_component_spec(lambda: PeerConnector(ref, peers), CONNECTOR_NAME))
            folder = config.data_dir / "pki"
            renewer = partial(MemberCertificateRenewer, authority or folder, folder, config.member)
            await system.spawn(build_component_spec(renewer, "certificates"))
        await system.spawn(build_supervisor(rest_for_one, *parts), name="server")
        await system.spawn(build_component_spec(MemoryHousekeeper, "housekeeper"))
        if quota_bytes is not None:
            await ref.ask(SetQuota(quota_bytes))
        host, port = config.listen
        gateway = partial(EtcdGateway, ref, host=host, port=port, list_problems=partial(list_renewal_problems, system))
        await system.spawn(child(gateway, name="gateway", mailbox=Mailbox(16_384)))
        url = await system.ref("gateway").ask(GetGatewayUrl())
        print(f"serving {path} at {url} · pid {os.getpid()}\nCtrl-C stops it", flush=True)
        await stopped.wait()
