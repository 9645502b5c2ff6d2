"""Worker processes log through the handlers and levels of the application."""

import logging
import os

import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, Down, System, temporary
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, pytest.mark.usefixtures("unconfigured")]
logger = logging.getLogger("shop")


class Write(Ask[int]):
    ending: str = ""


class Writer(Actor):
    def __init__(self, environment=None):
        pass

    async def receive(self, message: Write):
        level = logger.getEffectiveLevel()  # Another thread may change it at any time.
        if level == logging.DEBUG:
            logger.debug("detail")
        logger.info("%d%% of %s", 5, "é" * 50_000, extra={"order": {(1, 2): range(3)}})
        self.context.log.info("sold", count=2)
        if message.ending == "raise":
            raise KeyError("fig")
        if message.ending == "die":
            os._exit(1)
        return level

    async def stop(self, exit):
        logger.warning("stopped")


async def configure_file(system, path):
    logging.basicConfig(filename=path)


async def spawn_writer(system, **options):
    await system.spawn_node("worker", **options)
    return await system.spawn(Writer, node="worker", restart=temporary)


async def test_records_reach_the_handlers_and_levels_reach_the_worker(caplog, capfd):
    """SEMANTICS 20.7"""
    caplog.set_level(logging.INFO, "shop")
    async with System() as system:
        writer = await spawn_writer(system)
        assert await writer.ask(Write()) == logging.INFO
        caplog.set_level(logging.DEBUG, "shop")

        async def has_new_level():
            return await writer.ask(Write()) == logging.DEBUG

        await wait_until(has_new_level)
        with pytest.raises(Down):
            await writer.ask(Write("raise"))
    first = caplog.records[0]
    assert (first.name, first.processName, first.order) == ("shop", "worker", {"(1, 2)": "range(0, 3)"})
    assert first.getMessage() == "5% of " + "é" * 50_000
    assert (caplog.messages.count("detail"), caplog.messages.count("stopped")) == (2, 1)
    assert 'raise KeyError("fig")' in caplog.text
    assert "sold" not in caplog.text
    assert not capfd.readouterr().err


async def test_the_last_entry_of_a_dying_worker_reaches_structlog():
    with capture_logs() as entries:
        async with System() as system:
            writer = await spawn_writer(system, restart=temporary)
            with pytest.raises(Down):
                await writer.ask(Write("die"))
    assert [(entry["log_level"], entry["count"]) for entry in entries if entry["event"] == "sold"] == [("info", 2)]


async def test_a_worker_keeps_the_handlers_of_its_setup(caplog, tmp_path):
    async with System() as system:
        await spawn_writer(system, setup=configure_file, args=[str(tmp_path / "log")])
    assert "stopped" in (tmp_path / "log").read_text()
    assert "stopped" not in caplog.messages
