"""State, events and jobs that the last release has stored still open."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

from actors import Job, JobState, System, list_jobs
from tests.actors.durable.released_data import DELAY_SECONDS, DUMP, SINCE, Add, spawn_all


async def test_state_events_and_jobs_of_the_last_release_open(tmp_path: Path) -> None:
    """SEMANTICS 22.9"""
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.executescript(DUMP.read_text())
    async with System("shop", store=tmp_path / "shop.db") as system:
        basket, diary, queue = await spawn_all(system)
        assert await basket.ask(Add("plum")) == [["fig", "pear", "plum"], "4.50", SINCE, basket]
        assert await diary.ask(Add("plum")) == ["fig", "pear", "plum"]
        assert await Job(queue, "done", Add).result() == "DONE"
        assert [job.id for job in await list_jobs(queue, JobState.FAILED)] == ["failed"]
        assert (await Job(queue, "delayed", Add).status()).state is JobState.WAITING
        assert await Job(queue, "delayed", Add).result(DELAY_SECONDS + 1.0) == "DELAYED"
