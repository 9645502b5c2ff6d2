"""Fuzzes one parser with atheris: ``python -m tests.fuzz TARGET [--seconds N]``.

The run continues after a failure. The first input of each distinct failure is written to the target's folder, and the
exit code is 1 if there is such an input. The folder also keeps the corpus, from which the next run continues.
"""

import argparse
import os
import random
import resource
import signal
import sys
import time
import traceback
import zlib
from pathlib import Path

import atheris

from orchestrator.cli.bench.options import parse_count

HANG_SECONDS = 10
"""An input that takes more CPU time than this, under instrumentation, counts as a hang."""
MAX_INPUT_BYTES = 8192
MAX_MEMORY_BYTES = 1 << 30


class Hang(BaseException):
    """Interrupts a target. No ``except Exception`` of a parser can catch it."""


def raise_hang(*_):
    raise Hang


class FuzzRun:
    """Counts the executions of a target, saves its failures, and ends the process when the time is over."""

    def __init__(self, target, folder, seconds):
        self._target, self._folder = target, folder
        self._end = time.monotonic() + seconds
        self._executions = 0
        self._failures = set()

    def execute(self, data):
        signal.setitimer(signal.ITIMER_VIRTUAL, HANG_SECONDS)
        try:
            self._target.run(data)
        except (Exception, Hang) as error:
            self._save_failure(data, error)
        self._executions += 1
        if time.monotonic() > self._end:
            summary = f"{self._executions} executions in {time.process_time():.0f} s of CPU time"
            print(f"{self._folder.name}: {summary}, {len(self._failures)} failures", flush=True)
            os._exit(bool(self._failures))  # libFuzzer never returns.

    def _save_failure(self, data, error):
        frame = traceback.extract_tb(error.__traceback__)[-1]
        name = f"{type(error).__name__}-{Path(frame.filename).stem}-{frame.lineno}"
        if name not in self._failures:
            self._failures.add(name)
            (self._folder / name).write_bytes(data)
            print(f"{self._folder / name}: {str(error)[:200]}", flush=True)


def main():
    with atheris.instrument_imports(include=["orchestrator"]):
        import orchestrator.api.cel.program
        import orchestrator.api.codec.yamltext  # noqa: F401  (both modules are otherwise imported at their first use)
        from tests.fuzz.mutation import mutate_input
        from tests.fuzz.targets import TARGETS
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("target", choices=TARGETS)
    parser.add_argument("--seconds", type=parse_count, default=600)
    parser.add_argument("--folder", type=Path, default=Path(".cache/fuzz"))
    options = parser.parse_args()
    target, folder = TARGETS[options.target], options.folder / options.target
    corpus = folder / "corpus"
    corpus.mkdir(parents=True, exist_ok=True)
    for seed in target.seeds:
        (corpus / f"seed-{zlib.crc32(seed)}").write_bytes(seed)

    def mutate(data, max_size, seed):
        if seed % 2:
            return atheris.Mutate(data, max_size)
        return mutate_input(data, target.seeds, random.Random(seed))[:max_size]

    signal.signal(signal.SIGVTALRM, raise_hang)
    resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
    arguments = [sys.argv[0], str(corpus), f"-max_len={MAX_INPUT_BYTES}", "-verbosity=0", f"-artifact_prefix={folder}/"]
    atheris.Setup(arguments, FuzzRun(target, folder, options.seconds).execute, custom_mutator=mutate)
    atheris.Fuzz()


if __name__ == "__main__":
    main()
