"""``podium simulate``: runs clusters in virtual time.

``seeds`` tests generated clusters under faults. With ``--trace``, ``trace`` plays the user's pods on the user's nodes.
"""

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.simulate import seeds, trace


def arguments(parser: argparse.ArgumentParser) -> None:
    trace.add_arguments(parser.add_argument_group("play a trace"))
    seeds.add_arguments(parser.add_argument_group("test generated clusters under faults (without --trace)"))


def run(options: argparse.Namespace) -> int:
    mode, other_mode = (seeds, trace) if options.trace is None else (trace, seeds)
    other_parser = argparse.ArgumentParser()
    other_mode.add_arguments(other_parser.add_argument_group())
    for name, default in vars(other_parser.parse_args([])).items():
        if getattr(options, name) != default:
            problem = "needs --trace" if mode is seeds else "cannot be used with --trace"
            raise CommandError(f"podium simulate: --{name.replace('_', '-')} {problem}", code=2)
    exit_code: int = mode.run(options)
    return exit_code
