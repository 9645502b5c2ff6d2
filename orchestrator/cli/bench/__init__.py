"""``podium bench``: ``options`` declares and checks the options of the benchmarks ``run``, ``compare`` and
``reconcile``, each of which has a module."""

import argparse
import importlib
import signal
from types import FrameType

from orchestrator.cli.bench.options import add_arguments, check_options
from orchestrator.cli.errors import CommandError

MODULES = {"run": "job_file", "compare": "compare", "reconcile": "reconcile"}
STOP_SIGNALS = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))


def arguments(parser: argparse.ArgumentParser) -> None:
    add_arguments(parser)


def run(options: argparse.Namespace) -> int:
    from orchestrator.bench.failure import BenchmarkError
    from orchestrator.cluster.errors import ConfigError, StartError

    check_options(options)
    previous_handlers = {
        number: signal.signal(number, _interrupt_benchmark)
        for number in STOP_SIGNALS
        if signal.getsignal(number) is not signal.SIG_IGN  # nohup ignores SIGHUP.
    }
    try:
        code: int = importlib.import_module(f"{__name__}.{MODULES[options.what]}").run_benchmark(options)
    except (BenchmarkError, ConfigError, StartError) as error:
        raise CommandError(f"podium bench: {error}") from error
    finally:
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)
    return code


def _interrupt_benchmark(number: int, frame: FrameType | None) -> None:
    """Act like Ctrl-C, so that the benchmark stops its processes and deletes its files."""
    for stop_signal in STOP_SIGNALS:  # A closed terminal sends two signals, and the second must not end the cleanup.
        signal.signal(stop_signal, signal.SIG_IGN)
    handler = signal.getsignal(signal.SIGINT)
    (handler if callable(handler) else signal.default_int_handler)(number, frame)
