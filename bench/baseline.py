"""Compares this checkout of Podium with another, in alternating rounds."""

import argparse
import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path

from orchestrator.cli.bench.options import parse_count


def add_checkout_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--baseline", type=_parse_checkout, help="also measure the Podium of this checkout")
    parser.add_argument("--rounds", type=parse_count, default=1, help="the table shows the medians of these rounds")


def _parse_checkout(text: str) -> Path:
    if not (Path(text) / "orchestrator").is_dir():  # Python would import the installed Podium instead.
        raise argparse.ArgumentTypeError(f"{text} is not a checkout of Podium")
    return Path(text).absolute()


def list_checkouts(options: argparse.Namespace) -> dict[str, Path]:
    """The folders in which ``python -m`` finds the measured code, by their titles."""
    return {"Podium": Path(__file__).parents[1]} | ({"Baseline": options.baseline} if options.baseline else {})


def format_medians(samples: Mapping[str, Sequence[float]]) -> str:
    """The median of each checkout, and in parentheses this checkout's share of the baseline's."""
    medians = [statistics.median(values) for values in samples.values()]
    ratio = f" ({medians[0] / medians[1]:.2f})" if len(medians) > 1 else ""
    return " / ".join(f"{median:,.1f}" for median in medians) + ratio
