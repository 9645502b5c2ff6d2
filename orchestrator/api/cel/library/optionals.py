"""Optional values. ``or``, ``orValue`` and the operators with ``?`` are evaluated by the compiler."""

from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import declare_function, declare_method
from orchestrator.api.cel.values import NANO, NOTHING, Duration, Optional, Timestamp

_YEAR_ONE = -62135596800 * NANO


def unwrap_optional(optional: Optional) -> Any:
    if optional is NOTHING:
        raise EvaluationError("optional.none() dereference")
    return optional.value


def _wrap_if_nonzero(value: Any) -> Optional:
    zero = value in (Timestamp(_YEAR_ONE), Duration(0)) if isinstance(value, (Timestamp, Duration)) else not value
    return NOTHING if zero or value is NOTHING else Optional(value)


def _unwrap_present_items(items: list[Any]) -> list[Any]:
    return [item.value for item in items if item is not NOTHING]


def _stand_in_for_compiler(*values: Any) -> Any:
    """Never called: the compiler evaluates only the arguments that are needed."""
    raise AssertionError(values)


OPTIONALS = (
    declare_function("optional.of", "optional_of", "A -> optional(A)", Optional),
    declare_function("optional.ofNonZeroValue", "optional_ofNonZeroValue", "A -> optional(A)", _wrap_if_nonzero),
    declare_function("optional.none", "optional_none", "-> optional(A)", lambda: NOTHING),
    declare_method("value", "optional_value", "optional(A) -> A", unwrap_optional),
    declare_method("hasValue", "optional_hasValue", "optional(A) -> bool", lambda optional: optional is not NOTHING),
    declare_function("optional.unwrap", "optional_unwrap", "list(optional(A)) -> list(A)", _unwrap_present_items),
    declare_method("unwrapOpt", "optional_unwrapOpt", "list(optional(A)) -> list(A)", _unwrap_present_items),
    declare_method("or", "optional_or_optional", "optional(A) optional(A) -> optional(A)", _stand_in_for_compiler),
    declare_method("orValue", "optional_orValue_value", "optional(A) A -> A", _stand_in_for_compiler),
    declare_function("_[?_]", "list_optindex_optional_int", "list(A) int -> optional(A)", _stand_in_for_compiler),
    declare_function(
        "_[?_]", "optional_list_optindex_optional_int", "optional(list(A)) int -> optional(A)", _stand_in_for_compiler
    ),
    declare_function("_[?_]", "map_optindex_optional_value", "map(K,V) K -> optional(V)", _stand_in_for_compiler),
    declare_function(
        "_[?_]", "optional_map_optindex_optional_value", "optional(map(K,V)) K -> optional(V)", _stand_in_for_compiler
    ),
    declare_function("_[_]", "index_list", "list(A) int -> A", _stand_in_for_compiler),
    declare_function("_[_]", "index_map", "map(A,B) A -> B", _stand_in_for_compiler),
    declare_function("_[_]", "optional_list_index_int", "optional(list(A)) int -> optional(A)", _stand_in_for_compiler),
    declare_function("_[_]", "optional_map_index_value", "optional(map(K,V)) K -> optional(V)", _stand_in_for_compiler),
    declare_function("_?_:_", "conditional", "bool A A -> A", _stand_in_for_compiler),
    declare_function("_==_", "equals", "A A -> bool", _stand_in_for_compiler),
    declare_function("_!=_", "not_equals", "A A -> bool", _stand_in_for_compiler),
    declare_function("@in", "in_list", "A list(A) -> bool", _stand_in_for_compiler),
    declare_function("@in", "in_map", "A map(A,B) -> bool", _stand_in_for_compiler),
    declare_function("@not_strictly_false", "not_strictly_false", "bool -> bool", _stand_in_for_compiler),
)
