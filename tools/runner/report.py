"""Formats the table that ends a run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from tools.runner.step import Result


def format_row(name: str, result: Result) -> str:
    test_count = result.test_count or ""
    return f"{name:<24} {result.outcome:<8} {result.seconds:>7.0f} {test_count:>6}  {result.reason}".rstrip()


def format_table(results: Mapping[str, Result]) -> str:
    """Format a row for each step and for each reason to skip tests, followed by the totals of the steps."""
    lines = [f"{'step':<24} {'result':<8} {'seconds':>7} {'tests':>6}  reason"]
    for name, result in results.items():
        lines.append(format_row(name, result))
        lines += [f"{'':<24} {'skipped':<16} {count:>6}  {reason}" for reason, count in sorted(result.skips.items())]
    totals = Counter(result.outcome for result in results.values())
    lines += ["", f"{totals['passed']} passed, {totals['failed'] + totals['not run']} failed"]
    return "\n".join(lines)
