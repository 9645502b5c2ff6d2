"""The goals of ``wait``: a condition, a phase, a finished rollout, existence, deletion, or a function. Pure."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from types import CodeType, FunctionType
from typing import Any

from orchestrator.api.rollout_state import get_rollout_state
from orchestrator.apimachinery.conditions import has_current_condition, is_status_outdated, read_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.callbacks import require_finished
from orchestrator.embedding.fields import Fields, wrap_as_fields

GoalPredicate = Callable[[Object | None], bool]
Goal = str | Callable[[Any], object]
"""A condition such as "Ready=False", "phase=Running", "rolled-out", "exists", "deleted", or a function."""
ROLLED_OUT = "rolled-out"


def build_goal_predicate(goal: Goal) -> GoalPredicate:
    """A function that says whether an object meets ``goal``; it gets None for a missing object."""
    if not isinstance(goal, str):
        return FunctionGoal(goal)
    if goal == "exists":
        return lambda obj: obj is not None
    if goal == "deleted":
        return lambda obj: obj is None
    if goal == ROLLED_OUT:
        return lambda obj: obj is not None and _is_rolled_out(obj)
    name, _, wanted = goal.removeprefix("condition=").partition("=")  # kubectl's spelling has the prefix.
    if name == "jsonpath":
        raise ValueError("a goal cannot be a JSONPath; pass a function, as in lambda pod: pod.status.podIP")
    if name == "phase":
        return lambda obj: obj is not None and read_status(obj).get("phase") == wanted
    return lambda obj: obj is not None and has_current_condition(obj, name, wanted or "True", zero_is_unset=True)


def _is_rolled_out(obj: Object) -> bool:
    if obj["apiVersion"] != "apps/v1" or obj["kind"] not in ("Deployment", "StatefulSet", "DaemonSet"):
        raise ValueError(f"{ROLLED_OUT}: expected a Deployment, a StatefulSet or a DaemonSet, found {obj['kind']}")
    if obj["spec"].get("updateStrategy", {}).get("type") == "OnDelete":
        raise ValueError(f"{ROLLED_OUT}: a {obj['kind']} with the update strategy OnDelete has no rollout")
    return get_rollout_state(obj).done


class DeletionGoal:
    """Met when the object with ``uid``, or else the first one seen, is gone. A terminating successor must go too."""

    def __init__(self, uid: str) -> None:
        self._uid = uid

    def __call__(self, obj: Object | None) -> bool:
        if obj is not None and (not self._uid or "deletionTimestamp" in obj["metadata"]):
            self._uid = obj["metadata"].get("uid", "")
        return obj is None or obj["metadata"].get("uid", "") != self._uid


class FunctionGoal:
    """A user's function as a goal. The goal is not met while the function fails for a field that is still missing."""

    def __init__(self, function: Callable[[Any], object]) -> None:
        self._function = function
        self.returns_none = False
        self.error: Exception | None = None
        """What the latest call raised for a missing field."""

    def __call__(self, obj: Object | None) -> bool:
        self.error = None
        try:
            result = obj is not None and self._function(obj)
        except Exception as error:
            if not _is_caused_by_missing_field(error):
                raise
            self.error = error
            return False
        require_finished(result, "the goal of wait")
        self.returns_none = result is None
        return bool(result)


def _is_caused_by_missing_field(error: Exception) -> bool:
    """Whether a key or an item was missing, or the None of ``.get(name)`` was used as a value."""
    if isinstance(error, AttributeError) and (isinstance(error.obj, Fields) or error.obj == {}):
        return True
    if isinstance(error, AttributeError | TypeError):
        return "NoneType" in str(error)
    return isinstance(error, KeyError | IndexError | StopIteration)


def depends_only_on_object(goal: Goal) -> bool:
    """False for a function that may read anything else, such as the time or a fake."""
    if isinstance(goal, str):
        return True
    if not isinstance(goal, FunctionType) or goal.__closure__ or goal.__defaults__ or goal.__kwdefaults__:
        return False
    codes = [goal.__code__]
    for code in codes:
        codes += [constant for constant in code.co_consts if isinstance(constant, CodeType)]
    return all(goal.__globals__.keys().isdisjoint(code.co_names) for code in codes)


def is_condition_goal(goal: Goal) -> bool:
    return isinstance(goal, str) and goal.partition("=")[0] not in ("exists", "deleted", "phase")


def has_outdated_status(obj: Object, reported: Sequence[tuple[str, int]] = ()) -> bool:
    """Whether a controller has yet to report on the object's last change.

    ``reported`` has the uid and the generation on which controllers in this process have reported. A deletion counts
    as a change on which controllers need not report, and the phase of a pod does not depend on its generation.
    """
    meta = obj["metadata"]
    if "deletionTimestamp" in meta or (obj.get("apiVersion"), obj.get("kind")) == ("v1", "Pod"):
        return False
    reports_generation = obj.get("apiVersion") in ("apps/v1", "policy/v1") and "spec" in obj
    if reports_generation and "observedGeneration" not in obj.get("status", {}):
        return True
    is_behind = any(uid == meta["uid"] and generation < meta.get("generation", 0) for uid, generation in reported)
    return is_behind or is_status_outdated(obj)


def relies_on_status(is_met: GoalPredicate, obj: Object) -> bool:
    """Whether ``obj`` meets a goal only because of its status. A goal that asks for an outdated status does not."""
    current = {**read_status(obj), "observedGeneration": obj["metadata"].get("generation")}
    if not is_met(wrap_as_fields({**obj, "status": current})):
        return False
    with suppress(AttributeError, LookupError, TypeError):
        return not is_met(wrap_as_fields({name: part for name, part in obj.items() if name != "status"}))
    return True


def describe_goal(goal: Goal) -> str:
    if isinstance(goal, str):
        return goal.removeprefix("condition=")
    return getattr(goal, "__name__", repr(goal)).replace("<lambda>", "the condition")
