"""The live view: what it shows of a cluster, and how it is used by keyboard."""

import asyncio
from typing import Any

import pytest
from textual.widgets import DataTable, RichLog, Static

from orchestrator.cli.live.app import TopApp
from orchestrator.cli.live.snapshot import ClusterSnapshot, Row, TablePage, build_page, filter_rows

pytestmark = pytest.mark.real_loop
COLUMNS = ("Namespace", "Name", "Age")


def make_snapshot(*names: str) -> ClusterSnapshot:
    rows = tuple(Row(f"default/{name}", ("default", name, "1m")) for name in names)
    return ClusterSnapshot("podium · 2 pods", {"Pods": TablePage(COLUMNS, rows, 7), "Nodes": TablePage(("Name",), ())})


class FakeLogStream:
    def __init__(self, *lines: str) -> None:
        self.lines, self.closed = lines, False

    def __iter__(self) -> Any:
        return iter(self.lines)

    def close(self) -> None:
        self.closed = True


@pytest.fixture(autouse=True)
def prevent_periodic_refresh(monkeypatch):
    """A periodic refresh would cancel the refresh for which a test waits."""
    monkeypatch.setattr("orchestrator.cli.live.app.PERIOD_SECONDS", 3600)


def get_visible_pod_names(app: TopApp) -> list[str]:
    table = app.query_one("#table-Pods", DataTable)
    return [table.get_row_at(number)[1].plain for number in range(table.row_count)]


async def test_control_characters_are_drawn_as_text() -> None:
    app = TopApp(lambda: make_snapshot("a\x1b[2Jb"), lambda pod: FakeLogStream())  # type: ignore[arg-type,return-value]
    async with app.run_test(size=(100, 30)) as pilot:
        await app.workers.wait_for_complete()
        await pilot.pause()
        assert get_visible_pod_names(app) == ["a^[[2Jb"]


async def test_rows_are_filtered_and_a_log_is_followed() -> None:
    snapshots, lines = [make_snapshot("web-1", "[red]db[/red]")], FakeLogStream("[bold]hello[/bold]")
    app = TopApp(lambda: snapshots[0], lambda pod: lines)  # type: ignore[arg-type,return-value]
    async with app.run_test(size=(100, 30)) as pilot:
        await app.workers.wait_for_complete()
        await pilot.pause()
        assert get_visible_pod_names(app) == ["web-1", "[red]db[/red]"]
        assert "7 more pods" in str(app.query_one("#note", Static).render())
        await pilot.press("slash", *"DB")
        assert get_visible_pod_names(app) == ["[red]db[/red]"]
        await pilot.press("escape")
        assert len(get_visible_pod_names(app)) == 2
        app.query_one("#table-Pods", DataTable).focus()
        await pilot.press("down")
        snapshots[0] = make_snapshot("new", "web-1", "[red]db[/red]")
        app.refresh_snapshot()
        await app.workers.wait_for_complete()
        await pilot.pause()
        assert app.query_one("#table-Pods", DataTable).cursor_row == 2  # still the same pod
        await pilot.press("enter")
        async with asyncio.timeout(30):
            while not app.screen.query(RichLog) or not app.screen.query_one(RichLog).lines:
                await pilot.pause()
        assert app.screen.query_one(RichLog).lines[0].text.strip() == "[bold]hello[/bold]"
        await pilot.press("escape")
        assert lines.closed


async def test_an_error_is_displayed_until_the_server_responds_again() -> None:
    def fail() -> ClusterSnapshot:
        raise OSError("connection refused")

    app = TopApp(fail, lambda pod: FakeLogStream())  # type: ignore[arg-type,return-value]
    async with app.run_test() as pilot:
        await app.workers.wait_for_complete()
        await pilot.pause()
        assert "not current: connection refused" in str(app.query_one("#note", Static).render())


def test_a_table_of_the_server_gets_usage_before_the_age() -> None:
    columns = [{"name": "Name"}, {"name": "Status"}, {"name": "Age"}, {"name": "IP", "priority": 1}]
    row = {"cells": ["web", "Running", "5m", "10.0.0.1"], "object": {"metadata": {"name": "web", "namespace": "a"}}}
    table = {"columnDefinitions": columns, "rows": [row], "metadata": {"remainingItemCount": 3}}
    page = build_page(table, {"a/web": ["12m", "34Mi"]}, namespaces=True)
    assert page.columns == ("Namespace", "Name", "Status", "CPU", "Memory", "Age")
    assert page.rows == (Row("a/web", ("a", "web", "Running", "12m", "34Mi", "5m")),)
    assert page.omitted_rows == 3
    assert [filter_rows(page, text) != [] for text in ("WEB run", "web gone", "")] == [True, False, True]
