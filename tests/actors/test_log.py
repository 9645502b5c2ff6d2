"""The library's log goes to ``logging``, or to structlog where the application has configured it."""

import logging
from typing import Any

import pytest
from structlog.testing import capture_logs

from actors import Actor, System, Tell
from actors.exit import MAX_ERROR_CHARACTERS
from actors.log import Log
from tests.actors.cast import Counter, Crash


class Login(Tell):
    user: str


class Auth(Actor):
    async def receive(self, message: Login) -> None:
        password = "hunter2"
        self.context.log.info("login", user=message.user)
        raise ConnectionError("no database" if password else "")


@pytest.mark.usefixtures("unconfigured")
async def test_a_crash_is_logged_by_the_standard_library_without_values(
    caplog: pytest.LogCaptureFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    """SEMANTICS 5.1, 20.7"""
    with caplog.at_level(logging.INFO):
        async with System() as system:
            await (await system.spawn(Auth, name="auth")).tell(Login("ann lee"))
            await system.idle()
    login, crash, *_ = caplog.records
    assert login.getMessage() == "login actor=auth user='ann lee'"
    assert (crash.name, crash.levelno) == ("actors", logging.ERROR)
    assert crash.getMessage() == "actor crashed actor=auth reason=crashed error='ConnectionError: no database'"
    assert crash.exc_info is not None
    assert "in receive" in caplog.text
    assert "_handle_batch" not in caplog.text, "the library's own frames take long to format"
    assert "hunter2" not in caplog.text
    assert capsys.readouterr().out == ""


async def test_structlog_gets_the_events_where_it_is_configured(caplog: pytest.LogCaptureFixture) -> None:
    """SEMANTICS 20.7"""
    with capture_logs() as logs:
        async with System() as system:
            await (await system.spawn(Auth, name="auth")).tell(Login("ann"))
            await system.idle()
    assert logs[0] == {"event": "login", "actor": "auth", "user": "ann", "log_level": "info"}
    assert logs[1]["event"] == "actor crashed"
    assert not caplog.records


@pytest.mark.usefixtures("unconfigured")
def test_a_logger_has_the_everyday_methods_of_structlog(caplog: pytest.LogCaptureFixture) -> None:
    log: Any = Log({"actor": "a"})
    with caplog.at_level(logging.DEBUG):
        log.bind(key=1).warning("%d left", 3)
        log.unbind("actor").debug("quiet")
        log.new(other="").log(logging.INFO, "new")
        try:
            raise ValueError("why")
        except ValueError:
            log.exception("failed")
    assert [record.getMessage() for record in caplog.records] == [
        "3 left actor=a key=1",
        "quiet",
        "new other=''",
        "failed actor=a",
    ]
    assert "ValueError: why" in caplog.text


class Unspeakable(Exception):
    def __str__(self) -> str:
        raise RuntimeError


class Bad(Actor):
    async def receive(self, message: Crash) -> None:
        raise Unspeakable if not message.text else ValueError(message.text)


async def test_any_exception_can_be_described() -> None:
    """SEMANTICS 5.1"""
    with capture_logs() as logs:
        async with System() as system:
            for text in ("", "x" * 100_000):
                await (await system.spawn(Bad)).tell(Crash(text))
                await system.idle()
            assert await (await system.spawn(Counter)).tell(Crash()) is None
    errors = [entry["error"] for entry in logs if entry["event"] == "actor crashed"]
    assert errors[0] == "Unspeakable: its text cannot be made: RuntimeError"
    assert len(errors[1]) == MAX_ERROR_CHARACTERS
