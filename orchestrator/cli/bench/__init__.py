"""``podium bench``: ``options`` declares and checks the options of the benchmarks ``run``, ``compare`` and
``reconcile``, each of which has a module."""

from __future__ import annotations

import argparse
import importlib
import signal
from types import FrameType

from orchestrator.cli.bench.options import add_arguments, check_options
from orchestrator.cli.errors import CommandError

MODULES = {"run": "job_file", "compare": "compare", "reconcile": "reconcile"}


def arguments(parser: argparse.ArgumentParser) -> None:
    add_arguments(parser)


def run(options: argparse.Namespace) -> int:
    from orchestrator.bench.failure import BenchmarkError
    from orchestrator.cluster.errors import ConfigError, StartError

    check_options(options)
    previous_handler = signal.signal(signal.SIGTERM, _interrupt_benchmark)
    try:
        code: int = importlib.import_module(f"{__name__}.{MODULES[options.what]}").run_benchmark(options)
    except (BenchmarkError, ConfigError, StartError) as error:
        raise CommandError(f"podium bench: {error}") from error
    finally:
        signal.signal(signal.SIGTERM, previous_handler)
    return code


def _interrupt_benchmark(number: int, frame: FrameType | None) -> None:
    """Act like Ctrl-C, so that the benchmark stops its processes and deletes its files."""
    handler = signal.getsignal(signal.SIGINT)
    (handler if callable(handler) else signal.default_int_handler)(number, frame)
