"""Refuses or reports names under which stored state, reminders or jobs would not be found after a restart."""

import os
import re

from actors._core.cell import Cell
from actors.durable.journal import Journal
from actors.durable.storage import require_storage
from actors.durable.store import Change
from actors.errors import KeyRefused
from actors.log import log
from actors.supervision import Keyed

LEFT_PREFIX = "//left/"
"""``//left/<path>//<system>`` exists while a stopped system has unfinished jobs that only it can run."""
REMEDY = "give the system a name that it keeps, or run the actor under a Keyed, whose keys any system takes over"

_RANDOM_PART = re.compile(
    r"(?<![0-9a-z])(?=[a-f]*\d)(?=\d*[a-f])[0-9a-f]{6,}(?![0-9a-z])"  # a token, a UUID or the ID of a container
    r"|\d{6}"  # a random number or a time
    r"|-[b-df-hj-np-tv-z2-9]{8,10}-[b-df-hj-np-tv-z2-9]{5}$"  # a pod of a Deployment
)


def refuse_unstable_queue(cell: Cell) -> None:
    """Raise ``KeyRefused`` if the next run of the program will probably look for the jobs under another key."""
    storage = require_storage(cell.system)
    if storage.state_keys or storage.has_stable_name:  # In a worker process, the parent's names decide.
        return
    ancestor = cell
    while ancestor.parent is not None:
        # The application chooses its keys, and due work starts them.
        if not isinstance(ancestor.parent.spec.factory, Keyed) and looks_random(ancestor.name):
            raise KeyRefused(
                f"of {cell.system.name}",
                f"jobs are stored under the name {ancestor.name!r}, which looks random; use the same name in each run, "
                "or run the queue under a Keyed; if this name is the same in each run, write System(stable_name=True)",
            )
        ancestor = ancestor.parent


def belongs_to_one_system(cell: Cell) -> bool:
    """Whether the store is shared, but other systems never take over the state of ``cell``."""
    return cell.system.placement is not None and not cell.system.placement.holds(cell)


async def warn_about_left_jobs(cell: Cell, journal: Journal) -> None:
    """Name the stopped systems that have unfinished jobs at the path of ``cell``."""
    prefix = f"{LEFT_PREFIX}{cell.path}//"
    for key, _ in await journal.scan(prefix):
        name = key.removeprefix(prefix)
        if name == cell.system.name:
            journal.write(Change(key, b""))
        else:
            event = "stored jobs wait until a stopped system starts again under its name"
            log.warning(event, actor=cell.path, system=name, remedy=REMEDY)


def record_left_jobs(cell: Cell, journal: Journal) -> None:
    """Tell the systems that start later that ``cell`` has stopped with unfinished jobs."""
    journal.write(Change(f"{LEFT_PREFIX}{cell.path}//{cell.system.name}", b"\xc3"))


def looks_random(name: str) -> bool:
    has_process_id = os.getpid() > 99 and str(os.getpid()) in re.findall(r"\d+", name)  # Replicas have small numbers.
    return has_process_id or bool(_RANDOM_PART.search(name.lower()))
