"""The daemon's record has the current degradations, including those of the daemon's own files."""

import asyncio
import os
import time
from dataclasses import replace
from pathlib import Path

import pytest
import structlog

from actors import System
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.keys import load_or_create_pki
from orchestrator.daemon import datadir
from orchestrator.daemon.health_publisher import CHECK_SECONDS, ListDegradations, start_health_publisher
from orchestrator.daemon.kubeconfig_files import KubeconfigPublisher, merge_cluster
from orchestrator.daemon.logger import BestEffortLogger
from orchestrator.health import BackgroundWork
from tests.cli.user_files import build_record
from tests.support.degradations import read_causes
from tests.support.occurrences import occurrences as occurrences
from tests.support.occurrences import select_fields


@pytest.fixture
async def system():
    async with System() as system:
        yield system


async def collect_nothing(is_starting):
    return {}


async def check_files(system):
    await system.ref("health").ask(ListDegradations())
    return read_causes(system)


async def test_the_record_follows_the_degradations_and_keeps_its_other_fields(system, tmp_path):
    degradations = {}

    async def collect(is_starting):
        return degradations

    assert await start_health_publisher(system, tmp_path, collect) == []
    record = build_record(stopping="stopping")
    datadir.write_record(tmp_path, record)
    degradations["backup"] = [Degradation("no backup", "buy a disk")]
    await asyncio.sleep(2 * CHECK_SECONDS)
    entry = {"problem": "no backup", "remedy": "buy a disk"}
    assert datadir.read_record(tmp_path) == replace(record, degradations=[entry])
    degradations.clear()
    await asyncio.sleep(2 * CHECK_SECONDS)
    assert datadir.read_record(tmp_path) == record


async def test_a_degradation_is_logged_when_it_begins_and_ends_but_not_when_its_cause_changes(
    system, tmp_path, occurrences
):
    degradations = {}

    async def collect(is_starting):
        return degradations

    await start_health_publisher(system, tmp_path, collect)
    for cause in ("full", "still full"):
        degradations["backup"] = [Degradation(f"no backup ({cause})", "buy a disk")]
        await asyncio.sleep(2 * CHECK_SECONDS)
    degradations.clear()
    await asyncio.sleep(2 * CHECK_SECONDS)
    assert select_fields(occurrences, "degradation", "name", "problem") == [
        ("degradation began", "backup", "no backup (full)"),
        ("degradation ended", "backup", "no backup"),
    ]


async def test_failing_work_has_lines_of_its_own_only_for_the_subjects_that_the_degradation_does_not_name(
    system, occurrences
):
    work = BackgroundWork("copy", "files are not copied", "buy a disk", min_failures=1, min_seconds=0)
    for subject in "ab":
        work.report_failure("full", subject=subject, system=system)
    for subject in "ab":
        work.report_success(subject=subject, system=system)
    assert select_fields(occurrences, "background work", "cause", "subject") == [
        ("background work keeps failing", "b: full", None),
        ("background work has recovered", None, "a"),
    ]


async def test_keys_whose_mode_cannot_be_changed_are_reported_until_their_owner_changes_it(
    system, tmp_path, monkeypatch
):
    def refuse(path, mode):
        raise PermissionError(1, "Operation not permitted")

    (tmp_path / "pki").mkdir()
    os.chmod(tmp_path / "pki", 0o755)
    monkeypatch.setattr(Path, "chmod", refuse)
    await start_health_publisher(system, tmp_path, collect_nothing)
    assert read_causes(system) == {"private-files": f"cannot change the mode of {tmp_path / 'pki'}"}
    os.chmod(tmp_path / "pki", 0o700)
    assert await check_files(system) == {}


async def test_a_log_that_cannot_be_written_is_reported_until_it_has_room(system, tmp_path):
    descriptor, previous_config = os.open("/dev/full", os.O_WRONLY), structlog.get_config()
    was_configured, logger = structlog.is_configured(), BestEffortLogger(descriptor)
    structlog.configure(logger_factory=logger)
    try:
        logger.info("lost")
        await start_health_publisher(system, tmp_path, collect_nothing)
        assert "No space left" in (await check_files(system))["log-file"]
        with (tmp_path / "log").open("wb") as file:
            os.dup2(file.fileno(), descriptor)
        assert await check_files(system) == {}
    finally:
        structlog.configure(**previous_config) if was_configured else structlog.reset_defaults()
        os.close(descriptor)


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_kubeconfig_copy_that_missed_an_update_is_reported_and_updated_once_it_is_repaired(system, tmp_path):
    data_dir, copy = tmp_path / "data", tmp_path / "config"
    kubeconfigs = KubeconfigPublisher(data_dir)

    def publish(port):
        config = ClusterConfig(data_dir=data_dir, listen=("127.0.0.1", port))
        kubeconfigs.publish(load_or_create_pki(config, f"https://127.0.0.1:{port}", time.time()).kubeconfig)

    publish(7001)
    merge_cluster(data_dir, [copy], select=True)
    intact = copy.read_text()
    copy.write_text("clusters: 5")
    publish(7002)
    publish(7003)
    await start_health_publisher(system, data_dir, collect_nothing, kubeconfigs)
    assert f"{copy} is not a kubeconfig" in read_causes(system)["kubeconfig-copy"]
    copy.write_text(intact)
    assert await check_files(system) == {}
    assert "127.0.0.1:7003" in copy.read_text()
