"""A data directory and its backup, as fixtures."""

import asyncio
import shutil
import time

import pytest

from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY
from orchestrator.apimachinery.encoded import encode
from orchestrator.cli.backup.claims import CLAIM_KEYS, VOLUME_KEYS
from orchestrator.cli.main import main
from orchestrator.daemon.datadir import LOG_FILE
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.store.backup import read_snapshot_values, save_offline
from orchestrator.store.commands import encode_command
from orchestrator.store.log.encryption import EncryptedLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.proposals import to_command
from orchestrator.store.protocol import Batch, Change
from orchestrator.store.raft.entry import HardState, LogEntry

SECRET = "core/secrets/default/password"


def write_log(data_dir, keys, keyring=None, parts=(b"plain text",), objects=None):
    """Write a log with one entry for each key, as a member leaves it that has crashed before it learned of a commit."""

    async def append_entries():
        log = EncryptedLog(SqliteLog(data_dir / LOG_FILE), keyring)
        await log.open()
        values = dict.fromkeys(keys, parts) | {key: encode(obj).parts() for key, obj in (objects or {}).items()}
        commands = [to_command(Batch([Change(key, value)]), 0) for key, value in values.items()]
        entries = [LogEntry(index, 1, encode_command(command)) for index, command in enumerate(commands, 1)]
        await log.append(HardState(1, 1, 0), entries)
        await log.close()

    asyncio.run(append_entries())


def write_claims(data_dir, directories):
    """Replace the state with one that has these claims. A claim whose directory is "" is pending."""
    objects = {}
    for number, (claim, directory) in enumerate(directories.items()):
        metadata = dict(zip(("namespace", "name"), claim.split("/"), strict=True))
        objects[CLAIM_KEYS + claim] = {"metadata": metadata, "spec": {"volumeName": directory and f"v{number}"}}
        objects[f"{VOLUME_KEYS}v{number}"] = {
            "metadata": {"name": f"v{number}", "annotations": {PROVISIONED_BY: LOCAL_PROVISIONER}},
            "spec": {"claimRef": metadata, "hostPath": {"path": f"/elsewhere/claims/{directory}"}},
        }
    shutil.rmtree((data_dir / LOG_FILE).parent, ignore_errors=True)
    write_log(data_dir, [], objects=objects)


def read_keys(data_dir, keyring=None):
    snapshot = data_dir.with_name("snapshot")
    asyncio.run(save_offline(str(data_dir / LOG_FILE), snapshot, keyring))
    return sorted(value.key for value in read_snapshot_values(snapshot)[0])


def create_keys(data_dir):
    (data_dir / "pki/ca.key").unlink()
    KeyDirectory(data_dir / "pki").renew([], time.time())


def write_file(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture
def podium(capsys):
    def run_podium(*arguments, code=0):
        assert main(list(map(str, arguments))) == code, capsys.readouterr()
        output = capsys.readouterr()
        return output.out + output.err

    return run_podium


@pytest.fixture
def original(tmp_path):
    data_dir = tmp_path / "original"
    write_log(data_dir, [SECRET])
    write_file(data_dir / "pki/ca.key", "authority")
    (data_dir / "pki/ca.key").chmod(0o600)
    write_file(data_dir / "claims/data/file", "precious")
    return data_dir


@pytest.fixture
def archive(podium, original, tmp_path):
    podium("backup", "create", tmp_path / "archive", "--volumes", "--data-dir", original)
    return tmp_path / "archive"
