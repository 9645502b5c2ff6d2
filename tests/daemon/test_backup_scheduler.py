"""When the daemon creates backups."""

import asyncio

import pytest

from actors import System, child
from orchestrator.cluster.backup_policy import RETENTION_WARNING, BackupPolicy
from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.daemon.backup_scheduler import CHECK_SECONDS, RETRY_SECONDS, BackupScheduler, build_backup_arguments
from orchestrator.daemon.datadir import LAST_BACKUP_FILE
from orchestrator.health import list_lasting_failures
from tests.support.degradations import read_causes

PERIOD = 600


class Backups:
    """Records the runs of ``podium`` and the Events of a scheduler."""

    def __init__(self):
        self.runs, self.events, self.code, self.seconds = [], [], 0, 0
        self.output = "output\n"

    async def run_podium(self, arguments):
        self.runs.append(arguments)
        await asyncio.sleep(self.seconds)
        return self.code, self.output

    def event(self, involved, kind, reason, message):
        self.events.append(reason)

    async def start(self, system, data_dir):
        policy = BackupPolicy(f"@every {PERIOD}s", keep=3, destination="/saved", volumes=True)
        await system.spawn(child(lambda: BackupScheduler(policy, data_dir, self, self.run_podium)), name="backups")


@pytest.fixture
async def system():
    async with System() as system:
        yield system


async def test_a_backup_is_created_in_each_period(system, tmp_path):
    backups = Backups()
    await backups.start(system, tmp_path)
    await asyncio.sleep(2.5 * PERIOD)
    assert backups.runs == 2 * [["backup", "create", f"--data-dir={tmp_path}", "--keep=3", "/saved/", "--volumes"]]
    assert backups.events == 2 * ["BackupCreated"]


@pytest.mark.parametrize(("age", "runs"), [(100 * PERIOD, (1, 2)), (0, (0, 1)), (-100 * PERIOD, (0, 1))])
async def test_a_missed_backup_is_made_up_once_and_a_clock_that_went_back_delays_none(system, tmp_path, age, runs):
    (tmp_path / LAST_BACKUP_FILE).write_text(str(int(system.clock.time() - age)))
    backups = Backups()
    await backups.start(system, tmp_path)
    await asyncio.sleep(3 * CHECK_SECONDS)
    runs_after_start = len(backups.runs)
    await asyncio.sleep(PERIOD)
    assert (runs_after_start, len(backups.runs)) == runs


async def test_a_failed_backup_is_reported_and_repeated(system, tmp_path):
    backups = Backups()
    backups.code = 1
    await backups.start(system, tmp_path)
    await asyncio.sleep(PERIOD + RETRY_SECONDS / 2)
    backups.code = 0
    await asyncio.sleep(RETRY_SECONDS)
    assert backups.events == ["BackupFailed", "BackupCreated"]


async def test_backups_do_not_overlap(system, tmp_path):
    backups = Backups()
    backups.seconds = 3 * PERIOD
    await backups.start(system, tmp_path)
    await asyncio.sleep(3.5 * PERIOD)
    assert len(backups.runs) == 1


@pytest.mark.parametrize(
    ("section", "option"),
    [({}, ""), ({"unencrypted": True}, "--unencrypted"), ({"encryptionKey": "/k"}, "--encryption-key=/k")],
)
async def test_a_schedule_that_would_expose_the_keys_degrades_at_the_start(system, tmp_path, section, option):
    config, backups = (
        ClusterConfig(**settings({"backup": {"schedule": "@daily", "destination": "s3://b"} | section})),
        Backups(),
    )
    policy = settings(document(config))["backup"]
    await system.spawn(child(lambda: BackupScheduler(policy, tmp_path, backups, backups.run_podium)), name="backups")
    if option:
        assert (read_causes(system), build_backup_arguments(policy, tmp_path)[-1]) == ({}, option)
    else:
        assert "backup.unencrypted: true" in read_causes(system)["backup"]


async def test_a_schedule_that_would_undo_the_encryption_at_rest_degrades_at_the_start(system, tmp_path):
    policy, backups = settings({"backup": {"schedule": "@daily"}})["backup"], Backups()
    scheduler = child(lambda: BackupScheduler(policy, tmp_path, backups, backups.run_podium, encrypts_secrets=True))
    await system.spawn(scheduler, name="backups")
    (failure,) = list_lasting_failures(system)
    assert "encryptionKeys" in failure.cause
    assert "restart the daemon" in failure.remedy  # The daemon reads the setting only at its start.


def test_a_schedule_that_keeps_all_backups_deletes_none(tmp_path):
    config = ClusterConfig(**settings({"backup": {"keep": "all"}}))
    assert build_backup_arguments(config.backup, tmp_path) == ["backup", "create", f"--data-dir={tmp_path}"]
    assert settings(document(config))["backup"] == config.backup


def test_the_setting_reaches_the_daemon_unchanged(tmp_path):
    section = {"schedule": "@daily", "destination": "saved", "encryptionKey": "key", "s3Endpoint": "http://s3"}
    config = ClusterConfig(**settings({"backup": section}, tmp_path))
    assert config.backup == BackupPolicy("@daily", 7, str(tmp_path / "saved"), False, tmp_path / "key", "http://s3")
    assert settings(document(config))["backup"] == config.backup


@pytest.mark.parametrize(
    "section", [{"schedule": "nightly"}, {"keep": 0}, {"keep": True}, {"destination": "ftp://host"}, {"when": "now"}]
)
def test_an_invalid_setting_is_named(section):
    with pytest.raises(ConfigError, match=f"backup.{next(iter(section))}"):
        settings({"backup": section})


async def test_a_failed_backup_is_a_degradation_until_a_backup_succeeds(system, tmp_path):
    backups = Backups()
    backups.code, backups.output = 1, "podium backup: the bucket does not exist\n"
    await backups.start(system, tmp_path)
    await asyncio.sleep(PERIOD + RETRY_SECONDS / 2)
    assert read_causes(system) == {"backup": "podium backup: the bucket does not exist"}
    backups.code = 0
    await asyncio.sleep(RETRY_SECONDS)
    assert read_causes(system) == {}


async def test_a_failed_retention_is_a_degradation_but_repeats_no_backup(system, tmp_path):
    backups = Backups()
    backups.output = f"podium backup: {RETENTION_WARNING}: AccessDenied\ncreated a backup\n"
    await backups.start(system, tmp_path)
    await asyncio.sleep(1.9 * PERIOD)
    assert (read_causes(system), len(backups.runs)) == ({"backup-retention": "AccessDenied"}, 1)
    backups.output = "created a backup\n"
    await asyncio.sleep(PERIOD)
    assert read_causes(system) == {}
