"""The live view on the terminal."""

import http.client
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import ClassVar

from rich.text import Text
from textual import work
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.css.query import NoMatches
from textual.screen import Screen
from textual.widgets import DataTable, Footer, Input, RichLog, Static, TabbedContent, TabPane

from orchestrator.cli.errors import CommandError
from orchestrator.cli.live.snapshot import ACTORS, NODES, PODS, ClusterSnapshot, filter_rows, read_snapshot
from orchestrator.cli.remote.session import CommandSession
from orchestrator.terminal.escaping import escape_line, escape_text

PERIOD_SECONDS = 2.0
INITIAL_LOG_LINES = 200
"""The number of existing lines that are shown when a log is opened."""
MAX_LOG_LINES = 10_000


class TopApp(App[None]):
    """The terminal application of ``podium top``. ``picture`` returns the current snapshot, and ``log`` the lines of a
    log as they come. Both block."""

    CSS = """
    #title { padding: 0 1; text-style: bold; }
    #note { padding: 0 1; color: $text-muted; height: 1; }
    #filter { display: none; }
    #filter.open { display: block; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("q", "quit", "Quit"),
        Binding("slash", "filter", "Filter"),
        Binding("escape", "clear", "Clear", show=False),
    ]
    ENABLE_COMMAND_PALETTE = False

    def __init__(self, picture: Callable[[], ClusterSnapshot], log: Callable[[str], LogLines]) -> None:
        super().__init__()
        self._read_snapshot = picture
        self._open_pod_log = log
        self._snapshot = ClusterSnapshot("", {})

    def compose(self) -> ComposeResult:
        yield Static("connecting …", id="title", markup=False)
        yield Input(placeholder="words that a row must contain", id="filter")
        with TabbedContent(id="tabs"):
            for name in (PODS, NODES, ACTORS):
                with TabPane(name, id=name):
                    yield DataTable(cursor_type="row", id=f"table-{name}")
        yield Static("", id="note", markup=False)
        yield Footer()

    def on_mount(self) -> None:
        self.query_one(TabbedContent).hide_tab(ACTORS)  # This tab appears only if the server is Podium.
        self.query_one(f"#table-{PODS}").focus()
        self.refresh_snapshot()
        self.set_interval(PERIOD_SECONDS, self.refresh_snapshot)

    @work(thread=True, exclusive=True)
    def refresh_snapshot(self) -> None:
        try:
            snapshot = self._read_snapshot()
        except (CommandError, OSError, http.client.HTTPException) as error:
            self.call_from_thread(self._set_note, f"not current: {error}")
            return
        self.call_from_thread(self._show_snapshot, snapshot)

    def _show_snapshot(self, snapshot: ClusterSnapshot) -> None:
        if not self.is_running:  # The snapshot has arrived while the widgets are removed.
            return
        self._snapshot = snapshot
        self.query_one("#title", Static).update(escape_line(snapshot.title))
        if ACTORS in snapshot.pages:
            self.query_one(TabbedContent).show_tab(ACTORS)
        self._update_tables()

    def _update_tables(self) -> None:
        """Update the table rows that changed; the cursor stays on its row."""
        text = self.query_one("#filter", Input).value
        for name, page in self._snapshot.pages.items():
            table = self.query_one(f"#table-{name}", DataTable)
            rows = filter_rows(page, text)
            if len(table.columns) != len(page.columns):
                table.clear(columns=True)
                table.add_columns(*(Text(escape_line(column)) for column in page.columns))
            cursor_row, scroll = table.cursor_row, table.scroll_y
            keys = [str(key.value) for key in table.rows]
            selected_key = keys[cursor_row] if cursor_row < len(keys) else None
            table.clear()
            for row in rows:
                table.add_row(*(Text(escape_line(cell)) for cell in row.cells), key=row.key)
            if selected_key is not None:
                new_row = next((number for number, row in enumerate(rows) if row.key == selected_key), cursor_row)
                table.move_cursor(row=new_row, scroll=False)
                table.scroll_to(y=scroll, animate=False)
        missing = {name: page.omitted_rows for name, page in self._snapshot.pages.items() if page.omitted_rows}
        self._set_note(
            " · ".join(f"{count} more {name.lower()}: choose a namespace" for name, count in missing.items())
        )

    def _set_note(self, text: str) -> None:
        if self.is_running:
            self.query_one("#note", Static).update(escape_line(text))

    def action_filter(self) -> None:
        box = self.query_one("#filter", Input)
        box.add_class("open")
        box.focus()

    def action_clear(self) -> None:
        box = self.query_one("#filter", Input)
        box.value = ""
        self.on_input_submitted()
        box.remove_class("open")

    def on_input_changed(self) -> None:
        self._update_tables()

    def on_input_submitted(self) -> None:
        active = self.query_one(TabbedContent).active
        if active:
            self.query_one(f"#table-{active}").focus()

    def on_data_table_row_selected(self, event: DataTable.RowSelected) -> None:
        if event.data_table.id == f"table-{PODS}" and event.row_key.value:
            self.push_screen(LogScreen(event.row_key.value, self._open_pod_log(event.row_key.value)))


class LogLines:
    """The lines of a log that is followed. ``close`` ends the iteration, also while it waits."""

    def __init__(self, open_log: Callable[[], http.client.HTTPResponse]) -> None:
        self._open_log = open_log
        self._response: http.client.HTTPResponse | None = None

    def __iter__(self) -> Iterator[str]:
        self._response = self._open_log()
        for line in self._response:
            yield line.decode(errors="replace").rstrip("\n")

    def close(self) -> None:
        if self._response is not None:
            with suppress(OSError, ValueError):
                self._response.close()


class LogScreen(Screen[None]):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "leave", "Back")]

    def __init__(self, pod: str, lines: LogLines) -> None:
        super().__init__()
        self._pod = pod
        self._lines = lines

    def compose(self) -> ComposeResult:
        yield Static(escape_line(self._pod), id="title", markup=False)
        yield RichLog(max_lines=MAX_LOG_LINES, wrap=True, markup=False, highlight=False)
        yield Footer()

    def on_mount(self) -> None:
        # A daemon thread, so that waiting for a silent log does not keep the program from ending.
        threading.Thread(target=self._follow_log, daemon=True).start()

    def _follow_log(self) -> None:
        try:
            for line in self._lines:
                self._append_line(Text(escape_text(line.removesuffix("\r"))))
            self._append_line(Text("the log has ended", style="dim"))
        except (CommandError, OSError, ValueError, http.client.HTTPException) as error:
            self._append_line(Text(escape_text(str(error)), style="red"))

    def _append_line(self, text: Text) -> None:
        with suppress(RuntimeError, NoMatches):  # These mean that the screen or the program has closed.
            self.app.call_from_thread(self.query_one(RichLog).write, text)

    def action_leave(self) -> None:
        self._lines.close()
        self.app.pop_screen()


def run_live_view(session: CommandSession) -> None:
    """Show the cluster until the user leaves."""

    def open_pod_log(pod: str) -> LogLines:
        namespace, _, name = pod.rpartition("/")
        path = session.find_resource("pods").build_path(namespace or session.own_namespace, name, "log")
        query = {"follow": True, "tailLines": INITIAL_LOG_LINES}
        return LogLines(lambda: session.connection.open_stream(path, query, accept="*/*"))

    TopApp(lambda: read_snapshot(session), open_pod_log).run()
