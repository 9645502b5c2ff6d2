"""``make bench-features``: times each command beside kubectl, and each feature of the libraries, at two sizes.

The contestants take turns, and a figure is the median of the rounds. Needs Linux.
"""

import argparse
import json
import math
import os
import re
import shlex
import statistics
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path

from bench.features import commands, controllers, library
from orchestrator.bench.failure import BenchmarkError
from orchestrator.cli.bench.options import parse_count, parse_positive_number

ROOT = Path(__file__).parents[2]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench.features", description=__doc__)
    parser.add_argument("patterns", nargs="*", help="regular expressions that select cases by their titles")
    parser.add_argument("--part", choices=("commands", "library"), help="measure only this part")
    parser.add_argument("--list", action="store_true", help="print the titles of the selected cases")
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--scale", type=parse_positive_number, default=1.0, help="the factor for the large sizes")
    parser.add_argument("--seconds", type=parse_positive_number, default=0.3, help="CPU time of a library's sample")
    parser.add_argument("--baseline", type=Path, help="also measure the Podium of this checkout")
    options = parser.parse_args()
    options.checkouts = {"Podium": ROOT}
    if options.baseline:
        if not (options.baseline / "orchestrator").is_dir():  # Python would import the installed Podium instead.
            parser.error(f"--baseline: {options.baseline} is not a checkout of Podium")
        options.checkouts["baseline"] = options.baseline.absolute()
    stories = [] if options.part == "library" else commands.STORIES
    groups = (
        () if options.part == "commands" else (library.ACTOR_FEATURES, library.CLUSTER_FEATURES, controllers.FEATURES)
    )
    features = [title for group in groups for title in group]
    titles = [*(line for story in stories for line in story.lines), *features]
    selected = set() if options.patterns else set(titles)
    for pattern in options.patterns:
        if not (matches := [title for title in titles if re.search(pattern, title)]):
            parser.error(f"no title matches {pattern!r}")
        selected.update(matches)
    options.stories = [story for story in stories if selected & set(story.lines)]
    options.features = [title for title in features if title in selected]
    return options


def scale_size(size: int, scale: float) -> int:
    return math.ceil(size * scale / library.SMALL) * library.SMALL


def format_numbers(values: Sequence[float]) -> str:
    return " / ".join(f"{value:,.0f}" if value >= 100 else f"{value:.1f}" for value in values)


def print_table(header: Sequence[str], rows: Iterator[Sequence[str]]) -> None:
    print(f"| {' | '.join(header)} |\n{'|---' * len(header)}|")
    for row in rows:
        print(f"| {' | '.join(row)} |", flush=True)
    print()


def print_commands(options: argparse.Namespace) -> None:
    others = ["kubectl", *list(options.checkouts)[1:]]

    def build_rows(pods: int) -> Iterator[list[str]]:
        for line, samples in commands.measure(options.stories, options.checkouts, pods, options.rounds):
            times = {name: [*map(statistics.median, zip(*runs, strict=True))] for name, runs in samples.items()}
            cells = {name: " / ".join(f"{1000 * part:,.0f}" for part in parts) for name, parts in times.items()}
            row = [f"`{line}`", cells["Podium"]]
            for name in others:
                row += [cells[name], f"{times['Podium'][0] / times[name][0]:.2f}"] if name in times else ["", ""]
            yield row

    print("Milliseconds: the command's CPU time / the wall time / the daemon's CPU time. A ratio compares the first.\n")
    for pods in (library.SMALL, scale_size(library.PODS, options.scale)):
        header = [f"{pods:,} pods", "Podium", *(cell for name in others for cell in (name, "ratio"))]
        print_table(header, build_rows(pods))


def sample_features(titles: Sequence[str], checkout: Path, size: int, seconds: float) -> list[float | None]:
    """The CPU seconds of one operation of each feature, from a new process. ``None`` if the checkout lacks it."""
    script = controllers if titles[0] in controllers.FEATURES else library
    command = [sys.executable, str(script.__file__), str(seconds), str(size), *titles]
    result = subprocess.run(command, env=os.environ | {"PYTHONPATH": str(checkout)}, capture_output=True, text=True)
    if result.returncode:
        raise BenchmarkError(f"{shlex.join(command)} failed for {checkout}:\n{result.stderr}")
    return list(json.loads(result.stdout))


def build_feature_rows(
    titles: Sequence[str], large: int, unit: str, options: argparse.Namespace
) -> Iterator[list[str]]:
    """The features of ``titles`` share their processes."""
    sizes = (library.SMALL, scale_size(large, options.scale))
    samples: dict[tuple[str, str], tuple[list[float], list[float]]] = defaultdict(lambda: ([], []))
    for _, (index, size), (name, checkout) in product(
        range(options.rounds), enumerate(sizes), options.checkouts.items()
    ):
        for title, seconds in zip(titles, sample_features(titles, checkout, size, options.seconds), strict=True):
            samples[title, name][index].extend([1e6 * seconds] if seconds else [])
    for title in titles:
        own, *others = ([*map(statistics.median, filter(None, samples[title, name]))] for name in options.checkouts)
        row = [title, f"{sizes[0]} / {sizes[1]:,} {unit}", format_numbers(own), f"{own[1] / own[0]:,.1f}"]
        for other in others:
            ratios = (f"{ours / theirs:.2f}" for ours, theirs in zip(own, other, strict=False))
            row += [format_numbers(other), " / ".join(ratios)]
        yield row


def print_features(options: argparse.Namespace) -> None:
    def build_rows() -> Iterator[list[str]]:
        for title, feature in library.ACTOR_FEATURES.items():
            if title in options.features:
                yield from build_feature_rows([title], feature.large, feature.unit, options)
        if titles := [title for title in library.CLUSTER_FEATURES if title in options.features]:
            yield from build_feature_rows(titles, library.PODS, "pods", options)
        if titles := [title for title in controllers.FEATURES if title in options.features]:
            yield from build_feature_rows(titles, controllers.OBJECTS, "objects", options)

    header = ["Feature", "Sizes", "CPU µs each", "large / small", *["baseline", "ratio"] * bool(options.baseline)]
    print_table(header, build_rows())


def main() -> None:
    options = parse_options()
    if options.list:
        print(*(line for story in options.stories for line in story.lines), *options.features, sep="\n")
        return
    try:
        if options.stories:
            print_commands(options)
        if options.features:
            print_features(options)
    except BenchmarkError as error:
        sys.exit(f"bench.features: {error}")


if __name__ == "__main__":
    main()
