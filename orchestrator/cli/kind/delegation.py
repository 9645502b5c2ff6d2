"""Runs other commands of Podium in this process."""

import argparse
import importlib
import io
from contextlib import redirect_stdout


def run_podium(module_name: str, *words: str) -> list[str]:
    """Run the command of a module below ``orchestrator.cli``, and return its output. Raises ``CommandError``."""
    module, parser = importlib.import_module(f"orchestrator.cli.{module_name}"), argparse.ArgumentParser()
    module.arguments(parser)
    with redirect_stdout(io.StringIO()) as output:
        module.run(parser.parse_args(words, argparse.Namespace(after=[])))
    return output.getvalue().splitlines()
