"""Draws an engine and a sequence of events from a seed.

Any three consecutive seeds have every engine. Any nine consecutive seeds have every event on every engine.
"""

import random
from typing import NamedTuple

ENGINES = ("docker", "podman", "current-podman")
"""The first two are the machine's own, and the last is that of Debian unstable."""
EVENTS = {
    "upgrade": [""],
    "power_cut": [""],
    "reboot": [""],
    "sleep": [""],
    "change_address": [""],
    "change_name_server": [""],
    "restart_engine": ["stop", "crash"],
    "prune": ["while-up", "while-down"],
    "down_and_up": ["stop-containers", "keep-containers"],
    "backup": [""],
    "restore": ["in-place", "new-home"],
    "restore_claim": ["same-claim", "new-claim"],
}
"""The variants of each event."""
STEPS = 6


class Step(NamedTuple):
    event: str
    variant: str = ""

    def __str__(self):
        return f"{self.event} {self.variant}".strip()


def choose_engine(seed):
    return ENGINES[seed % len(ENGINES)]


def draw_plan(seed):
    """An upgrade comes first, because the last release has faults that the other events would find again."""
    generator, names = random.Random(seed), list(EVENTS)
    events = names[(seed + seed // 3) % 3 :: 3]
    events += generator.sample([name for name in names if name not in (*events, "upgrade")], STEPS - len(events))
    generator.shuffle(events)
    events.sort(key=lambda event: event != "upgrade")
    return [Step(event, generator.choice(EVENTS[event])) for event in events]
