"""The jobs of ``Jobs`` and ``Pool``. ``actors`` exports the public names. Modules in reading order:

- The queue: ``job`` (handles, rules and messages), ``queue`` (the actor ``Jobs``), ``active`` (one job), ``table``
  (all jobs by ID), ``backlog`` (which job begins next), ``store`` (the stored records).
- A running job: ``timing`` (its time limit), ``handler`` (observes a worker's jobs).
- Worker processes, where a job may block the event loop that would report on the job: ``channel`` (how the two
  processes communicate without that loop), ``monitor`` (the worker's side), ``ledger`` (the parent's side).
- The programs of a job in a worker process: ``ownership`` (records them), ``programs`` (one program), ``cleanup``
  (ends them), ``processes`` (finds their descendants).
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from actors.jobs.active import CRASH
    from actors.jobs.backlog import Begin, Due
    from actors.jobs.queue import AGAIN, Jobs
    from actors.jobs.table import Forget

__all__ = ["AGAIN", "CRASH", "Begin", "Due", "Forget", "Jobs"]
"""The names of the released module ``actors.jobs``. They are imported late, because the core imports ``timing``."""


def __getattr__(name: str) -> object:
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module("actors.jobs.queue"), name)
