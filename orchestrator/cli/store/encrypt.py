"""``podium store encrypt``: rewrite the Secrets in etcd with the newest key, or in plaintext."""

import argparse
import asyncio
from dataclasses import replace
from functools import partial
from pathlib import Path

from actors import ActorError, Refused, System, child
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon import datadir
from orchestrator.store.errors import LogError

COMMAND = "podium store encrypt"


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--undo", action="store_true", help="store the Secrets in plaintext again")
    parser.add_argument(
        "--allow-retired-key", action="store_true", help="encrypt with the first key even if another has replaced it"
    )


def run(options: argparse.Namespace) -> int:
    try:
        config = _read_running_config(options.data_dir)
        name = "" if options.undo else _read_newest_key(config.encryption_keys)
        revision = asyncio.run(_change_key(config, name, allow_retired=options.allow_retired_key))
    except Refused as error:
        raise CommandError(f"{COMMAND}: {error.message}; then repeat this command") from error
    except (ActorError, ConfigError, LogError, OSError) as error:
        raise CommandError(f"{COMMAND}: {error.__cause__ or error}") from error
    if name:
        print(f"the Secrets in etcd are encrypted with key {name}; keep a copy of {config.encryption_keys}")
        print(
            f"next, to erase their earlier versions: etcdctl compact --physical {revision} && etcdctl defrag --cluster"
        )
    else:
        print("the Secrets in etcd are in plaintext")
    return 0


def _read_running_config(data_dir: Path) -> ClusterConfig:
    for record in datadir.inspect_data_dir(data_dir).find_running_daemons().values():
        if record.settings.get("store"):
            names = record.settings.keys() & {"store", "etcd", "encryptionKeys"}
            return ClusterConfig(**settings({name: record.settings[name] for name in names}))
    raise CommandError(f"{COMMAND}: no daemon runs on etcd in {data_dir}; the built-in store needs only encryptionKeys")


def _read_newest_key(key_file: Path | None) -> str:
    from orchestrator.store.etcd_backend.encryption import read_existing_keys

    if key_file is None:
        raise CommandError(f"{COMMAND}: first restart each member with the setting encryptionKeys")
    for name in read_existing_keys(key_file):
        return name
    raise CommandError(
        f"{COMMAND}: there is no key file {key_file}; copy it from a member, or run `podium store rotate`"
    )


async def _change_key(config: ClusterConfig, name: str, *, allow_retired: bool) -> int:
    """Returns etcd's own revision after the last write."""
    from orchestrator.cluster.members.encryption import rewrite_secrets, switch_key
    from orchestrator.store.etcd_backend.client import EtcdClient, EtcdRefused, EtcdUnavailable
    from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX
    from orchestrator.store.etcd_backend.encryption import GetKeysInUse
    from orchestrator.store.etcd_backend.store import EtcdStore

    etcd = replace(config.etcd, compact=False)
    create_store = partial(EtcdStore, config.etcd_endpoints, settings=etcd, key_file=config.encryption_keys)
    async with System() as system:
        store = await system.spawn(child(create_store), name="store")
        await switch_key(store, name, system.clock, allow_retired=allow_retired)
        await rewrite_secrets(store)
        if await store.ask(GetKeysInUse()) != {name}:
            raise Refused("conflict", "another command writes Secrets with another key; stop it")
    client = EtcdClient(config.etcd_endpoints, etcd)
    try:
        return await client.read_revision(DEFAULT_PREFIX)
    except (EtcdRefused, EtcdUnavailable) as error:
        raise Refused("unavailable", str(error)) from error
    finally:
        await client.close()
