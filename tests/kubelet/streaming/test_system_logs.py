"""A node serves the logs of its machine at ``/logs/``, but only if its settings allow it."""

import os
from contextlib import asynccontextmanager
from functools import partial

import pytest
from yarl import URL

from actors import Actor
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.nodes.sessions import MAX_FRAME_BYTES, OUTPUT_CREDIT, OpenSystemLog
from orchestrator.kubelet.settings import DEFAULT_SETTINGS, NodeSettings
from orchestrator.kubelet.streaming.log_query import parse_log_query
from orchestrator.kubelet.streaming.system_logs import open_system_log
from tests.apiserver.kubelets.harness import start_kubelet_port
from tests.kubelet.remote.harness import start_remote_kubelet

pytestmark = pytest.mark.real_loop
JOURNALCTL = """#!/bin/sh
case "$*" in *--field=_SYSTEMD_UNIT*) echo podium.service; echo notcron.service ;; *) echo "$@" ;; esac
"""


class LogKubelet(Actor):
    def __init__(self, settings):
        self._settings = settings

    async def receive(self, message: OpenSystemLog):
        return await open_system_log(message, self._settings, self.context)


@pytest.fixture
def logs(tmp_path):
    (tmp_path / "log/apt").mkdir(parents=True)
    (tmp_path / "log/apt/apt.log").write_text("installed\n")
    (tmp_path / "log/cron.log").write_text("<b>ran</b>\n")
    return tmp_path / "log"


@asynccontextmanager
async def serve_logs(logs, *, query=True):
    async with start_kubelet_port(
        logs.parent, partial(LogKubelet, NodeSettings(system_log_directory=str(logs), system_log_query=query))
    ) as harness:
        yield harness


async def test_by_default_not_even_an_administrator_reads_the_logs(tmp_path):
    async with start_kubelet_port(tmp_path, partial(LogKubelet, DEFAULT_SETTINGS)) as harness:
        for path in ("/logs", "/logs/", "/logs/syslog", "/logs/?query=podium"):
            status, text = await harness.get(path, admin=True)
            assert status == 405
            assert "enableSystemLogHandler" in text


async def test_files_and_listings_need_permission_on_the_logs_of_the_node(logs):
    large_text = "x" * (MAX_FRAME_BYTES * OUTPUT_CREDIT * 2 + 1)
    (logs / "<large>").write_text(large_text)
    async with serve_logs(logs, query=False) as harness:
        reader, scraper = await harness.token("reader", "log"), await harness.token("scraper", "metrics", "stats")
        assert (await harness.get("/logs/cron.log", scraper))[0] == 403
        assert await harness.get("/logs/<large>", reader) == (200, large_text)
        assert await harness.get("/logs/apt/", reader) == (200, '<pre>\n<a href="apt.log">apt.log</a>\n</pre>\n')
        assert '<a href="%3Clarge%3E">&lt;large&gt;</a>\n<a href="apt/">' in (await harness.get("/logs/", reader))[1]
        for path, content_type in (("/logs/", "text/html"), ("/logs/cron.log", "text/plain")):
            async with harness.session.head(path, ssl=harness.admin) as response:
                assert response.content_type == content_type
        assert (await harness.session.delete("/logs/cron.log", ssl=harness.admin)).status == 405
        status, text = await harness.get("/logs/?query=cron", reader)
        assert status == 405
        assert "enableSystemLogQuery" in text


async def test_only_regular_files_inside_the_directory_are_served(logs):
    (logs.parent / "log-private").write_text("private")
    (logs / "outside").symlink_to("../log-private")
    (logs / "parent").symlink_to("..")
    (logs / "inside").symlink_to(logs / "apt/apt.log")
    os.mkfifo(logs / "pipe")
    async with serve_logs(logs) as harness:
        assert await harness.get("/logs/inside", admin=True) == (200, "installed\n")
        for path in ("outside", "parent/", "..%2Flog-private", "?query=../log-private", "pipe", "cron.log/", "a%00"):
            response = await harness.get(URL(f"/logs/{path}", encoded=True), admin=True)
            assert response == (404, "the node has no such log\n"), path


async def test_a_query_reads_the_journal_of_a_unit_and_otherwise_a_file(logs, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    async with serve_logs(logs) as harness:
        get = partial(harness.get, admin=True)
        assert (await get("/logs/?query=podium"))[0] == 404
        (tmp_path / "journalctl").write_text(JOURNALCTL)
        (tmp_path / "journalctl").chmod(0o755)
        assert await get("/logs/?query=apt&query=cron") == (200, "installed\n<b>ran</b>\n")
        assert await get("/logs/?query=/apt/apt.log") == (200, "installed\n")
        _, text = await get("/logs/?query=podium&sinceTime=1970-01-01T02:00:00%2B01:00&tailLines=5&boot=-1&pattern=-f")
        assert text.endswith(" --since=@3600.000000 --lines=5 --boot=-1 --grep=-f --unit=podium\n")
        for path in ("?query=cron&tailLines=5", "cron.log?query=cron", "?query=*"):
            assert (await get(f"/logs/{path}"))[0] == 400


async def test_a_node_on_another_machine_decides_for_itself(logs):
    settings = NodeSettings(system_log_directory=str(logs))
    async with start_remote_kubelet(logs.parent, partial(LogKubelet, settings)) as harness:
        assert (await harness.said(partial(OpenSystemLog, "apt/apt.log", parameters={})))[0] == b"installed\n"
        with pytest.raises(StatusError, match="enableSystemLogQuery") as refusal:
            await harness.said(partial(OpenSystemLog, "", parameters={"query": ["cron"]}))
        assert refusal.value.code == 405


@pytest.mark.parametrize(
    ("parameters", "problem"),
    [
        ({"query": [" "]}, "query: expected the name of a service, or"),
        ({"query": list("abcde")}, "at most 4 services"),
        ({"query": ["/a", "b"]}, "a file cannot be combined"),
        ({"tailLines": ["100001"]}, "tailLines: expected a whole number from 0 to 100000"),
        ({"boot": ["1"]}, "boot: expected a whole number"),
        ({"sinceTime": ["yesterday"]}, "sinceTime: expected a time"),
        ({"sinceTime": ["2026-01-02T00:00:00Z"], "untilTime": ["2026-01-01T00:00:00Z"]}, "a time after sinceTime"),
        ({"pattern": ["\0"]}, "without null characters"),
    ],
)
def test_an_invalid_query_is_explained(parameters, problem):
    assert parse_log_query({"query": list("abcd"), "tailLines": ["100000"], "boot": ["0"]}).services == tuple("abcd")
    with pytest.raises(ValueError, match=problem):
        parse_log_query({"query": ["podium"]} | parameters)
