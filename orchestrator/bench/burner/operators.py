"""The operators of a run: their credentials, processes and logs."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from orchestrator.bench.burner.operator_logs import keep_log, read_last_lines
from orchestrator.bench.burner.processes import run_operator
from orchestrator.bench.burner.results import OperatorLog
from orchestrator.bench.failure import open_task_group


def name_commands(operators: Sequence[Sequence[str]], controllers: Sequence[str]) -> dict[str, Sequence[str]]:
    """The command of each operator, by the name that the report uses. All controllers share one process."""
    commands = {f"operator {number} ({Path(words[0]).name})": words for number, words in enumerate(operators, 1)}
    if controllers:
        commands["controllers"] = [sys.executable, "-m", "orchestrator.cli.main", "controller", *controllers]
    return commands


def select_context(kubeconfig: Path, context: str, directory: Path) -> str:
    """The value of ``$KUBECONFIG`` for a context of a kubeconfig. Its first file decides the context."""
    paths = [kubeconfig]
    if context:
        paths.insert(0, directory / "context")
        paths[0].write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": context}))
    return os.pathsep.join(str(path.absolute()) for path in paths)


class Operators:
    """``kubeconfigs`` has the value of ``$KUBECONFIG`` for each of the ``commands``."""

    def __init__(self, commands: dict[str, Sequence[str]], kubeconfigs: dict[str, str], directory: Path) -> None:
        self._commands, self._kubeconfigs = commands, kubeconfigs
        self._logs = {name: directory / f"operator-{number}.log" for number, name in enumerate(commands)}
        self._last_lines: dict[str, list[str]] = {}
        """The end of each log before its operator was told to stop."""
        self.pids: dict[str, int] = {}

    @asynccontextmanager
    async def run(self, show_activity: Callable[[str], None]) -> AsyncIterator[None]:
        """Run the operators during a block, which fails with ``BenchmarkError`` if one of them exits."""
        async with open_task_group() as group, AsyncExitStack() as stack:
            for name in self._commands:
                show_activity(f"starting {name}")
                await self._start_operator(name, stack, group)
            yield

    async def _start_operator(self, name: str, stack: AsyncExitStack, group: asyncio.TaskGroup) -> None:
        log = self._logs[name]
        operator = run_operator(name, self._commands[name], self._kubeconfigs[name], log, group)
        self.pids[name] = await stack.enter_async_context(operator)
        stack.callback(lambda: self._last_lines.update({name: read_last_lines(log)}))

    def keep_logs(self, *, with_last_lines: bool) -> list[OperatorLog]:
        """Move the logs that are not empty out of the run's directory."""
        return [
            keep_log(name, log, (self._last_lines.get(name) or read_last_lines(log)) if with_last_lines else [])
            for name, log in self._logs.items()
            if log.exists() and log.stat().st_size
        ]
