"""Removes the edits that a failing seed does not need, and prints the rest: ``python -m tests.histories SEED...``."""

import json
import sys
from collections import Counter

from tests.histories.edits import draw_history
from tests.histories.simulation import find_differences, format_differences, prepare_process


def shorten_history(seed):
    def list_changed_kinds(edits):
        return {tuple(path.split()[0].split("/")[:2]) for path in find_differences(seed, edits, Counter())}

    history = draw_history(seed)
    kinds = list_changed_kinds(history)
    for length in (16, 6, 2, 1) if kinds else ():
        for end in range(len(history), 0, -length):
            candidate = history[: max(0, end - length)] + history[end:]
            if kinds & list_changed_kinds(candidate):
                history = candidate
    return history


def print_edit(edit, name):
    print(edit.verb, edit.resource, name, json.dumps(edit.argument), f"+{edit.pause_seconds} s")


if __name__ == "__main__":
    prepare_process()
    for seed in map(int, sys.argv[1:]):
        print(f"== seed {seed}")
        differences = find_differences(seed, shorten_history(seed), Counter(), print_edit)
        print(format_differences(differences) or "no difference", flush=True)
