"""An actor library for asyncio: serial actors, bounded mailboxes, supervision, remote nodes and injected time.

The library is independent of ``orchestrator``, which is built on it. The numbered guarantees are in
``docs/reference/actor-semantics.md``, the manual is ``docs/guides/actors.md``. Modules and packages in reading order:

- The API: ``message`` (message types), ``actor`` (the base class), ``context`` (what an actor can do), ``ref``
  (addresses), ``system`` (starts and stops everything), ``errors``, ``remote_errors``.
- Message delivery: ``codec`` (frames), ``call`` (the header of an ask), ``trace`` (what caused a message), ``mailbox``
  (bounds and overflow policies), ``dead_letters``, ``encoding/`` (annotations and exact values).
- Life cycle: ``supervision`` (child specs and strategies as data), ``exit`` (why an instance ended), ``timer``,
  ``clock``, ``clock_jumps``, ``delays`` (back-off).
- ``_core/``: the private implementation, which runs handlers, and starts, restarts and stops actors.
- Features, which ``system`` and ``instances`` attach to the core: ``durable/`` (stored state), ``remoting/`` (other
  nodes), ``streamed/`` (streamed replies), ``sharding/`` (keys on several nodes), ``processes/`` with ``worker_main``
  (worker processes), ``jobs/`` (pools and stored jobs).
- Built on these: ``patterns/`` (topics and state machines), ``router``, ``blocking`` (threads and processes),
  ``threaded/`` (programs without an event loop), ``testing/``.
- Observability: ``log``, ``statistics``, ``metrics`` (Prometheus), ``spans`` (OpenTelemetry), ``watchdog`` (blocked
  event loop).
"""

from importlib import import_module
from typing import TYPE_CHECKING

from actors._core.groups import GroupChanged, Groups
from actors._core.stream import Stream, StreamStatistics
from actors.actor import Actor
from actors.blocking import BlockingPool, Run
from actors.clock import Clock, Handle, LoopClock
from actors.codec import Header
from actors.context import Context
from actors.dead_letters import DeadLetter
from actors.durable import Durable
from actors.durable.migrations.numbered import migration
from actors.encoding.custom_types import register_type
from actors.errors import (
    ActorError,
    AskCycle,
    AskTimeout,
    Escalated,
    MailboxFull,
    NameTaken,
    OutboxFull,
    Refused,
    StartFailed,
    StashFull,
    StateUnreadable,
    StoreFailed,
    SystemClosed,
    Unpackable,
)
from actors.exit import Exit
from actors.jobs.pool import Pool, PoolSize, PoolStatistics, PoolStatus
from actors.mailbox import Mailbox, Policy, drop_newest, drop_oldest, fail, keep_latest, wait
from actors.message import Ask, Message, Shared, Streamed, Tell
from actors.patterns.machine import IllegalTransition, StateMachine, StateTimeout
from actors.patterns.many import ask_many
from actors.patterns.topic import PossibleGap, Subscribe, Subscription, Subscriptions, Topic, Unsubscribe, Unsubscribed
from actors.ref import Down, Ref
from actors.remote_errors import FrameTooLarge, PeerRefused, Unreachable
from actors.remoting.limits import Limits
from actors.remoting.security import Secret, Tls
from actors.router import ConsistentHash, RoundRobin, Router
from actors.statistics import Node, Statistics, SystemStatistics
from actors.supervision import (
    Backoff,
    ChildSpec,
    DynamicSupervisor,
    Intensity,
    Keyed,
    Restart,
    Strategy,
    Supervisor,
    child,
    one_for_all,
    one_for_one,
    permanent,
    rest_for_one,
    temporary,
    transient,
    unlimited,
)
from actors.system import System
from actors.timer import ReceiveTimeout, Reminder, Timer
from actors.trace import Trace
from actors.watchdog import Hold, Holds, HoldStatistics, Watchdog

if TYPE_CHECKING:
    from actors.durable.large.mapping import LargeDict
    from actors.durable.posts.returned import Returned
    from actors.jobs.job import Job, JobRules, JobState, JobStatus, list_jobs, submit
    from actors.jobs.ownership import shared_programs
    from actors.jobs.queue import Jobs
    from actors.threaded.system import BlockingRef, BlockingSystem

__all__ = [
    "Actor",
    "ActorError",
    "Ask",
    "AskCycle",
    "AskTimeout",
    "Backoff",
    "BlockingPool",
    "BlockingRef",
    "BlockingSystem",
    "ChildSpec",
    "Clock",
    "ConsistentHash",
    "Context",
    "DeadLetter",
    "Down",
    "Durable",
    "DynamicSupervisor",
    "Escalated",
    "Exit",
    "FrameTooLarge",
    "GroupChanged",
    "Groups",
    "Handle",
    "Header",
    "Hold",
    "HoldStatistics",
    "Holds",
    "IllegalTransition",
    "Intensity",
    "Job",
    "JobRules",
    "JobState",
    "JobStatus",
    "Jobs",
    "Keyed",
    "LargeDict",
    "Limits",
    "LoopClock",
    "Mailbox",
    "MailboxFull",
    "Message",
    "NameTaken",
    "Node",
    "OutboxFull",
    "PeerRefused",
    "Policy",
    "Pool",
    "PoolSize",
    "PoolStatistics",
    "PoolStatus",
    "PossibleGap",
    "ReceiveTimeout",
    "Ref",
    "Refused",
    "Reminder",
    "Restart",
    "Returned",
    "RoundRobin",
    "Router",
    "Run",
    "Secret",
    "Shared",
    "StartFailed",
    "StashFull",
    "StateMachine",
    "StateTimeout",
    "StateUnreadable",
    "Statistics",
    "StoreFailed",
    "Strategy",
    "Stream",
    "StreamStatistics",
    "Streamed",
    "Subscribe",
    "Subscription",
    "Subscriptions",
    "Supervisor",
    "System",
    "SystemClosed",
    "SystemStatistics",
    "Tell",
    "Timer",
    "Tls",
    "Topic",
    "Trace",
    "Unpackable",
    "Unreachable",
    "Unsubscribe",
    "Unsubscribed",
    "Watchdog",
    "ask_many",
    "child",
    "drop_newest",
    "drop_oldest",
    "fail",
    "keep_latest",
    "list_jobs",
    "migration",
    "one_for_all",
    "one_for_one",
    "permanent",
    "register_type",
    "rest_for_one",
    "shared_programs",
    "submit",
    "temporary",
    "transient",
    "unlimited",
    "wait",
]

_LAZY_MODULES = {
    "Jobs": "jobs.queue",
    "LargeDict": "durable.large.mapping",
    "Returned": "durable.posts.returned",
    "shared_programs": "jobs.ownership",
    **dict.fromkeys(("Job", "JobRules", "JobState", "JobStatus", "list_jobs", "submit"), "jobs.job"),
    **dict.fromkeys(("BlockingRef", "BlockingSystem"), "threaded.system"),
}
"""The module of each rarely used name. The module is imported only when the name is first used."""


def __getattr__(name: str) -> object:
    if name not in _LAZY_MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{_LAZY_MODULES[name]}"), name)
