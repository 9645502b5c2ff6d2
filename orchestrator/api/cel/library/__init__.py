"""The functions of expressions, one module for each of Kubernetes' libraries.

``FUNCTIONS`` has the overloads of each function by its name; ``overloads`` says how a module declares them.

- Basic types: ``arithmetic``, ``conversions``, ``lists``, ``optionals``, ``times``.
- Text: ``strings``, ``formatting``, ``patterns``, ``formats``.
- Kubernetes' own types: ``addresses``, ``urls``, ``quantities``, ``versions``, ``authorizer``.
"""

from orchestrator.api.cel.library.addresses import ADDRESSES
from orchestrator.api.cel.library.arithmetic import OPERATORS
from orchestrator.api.cel.library.authorizer import AUTHORIZATION
from orchestrator.api.cel.library.conversions import CONVERSIONS
from orchestrator.api.cel.library.formats import FORMAT_FUNCTIONS
from orchestrator.api.cel.library.lists import LISTS
from orchestrator.api.cel.library.optionals import OPTIONALS
from orchestrator.api.cel.library.overloads import Overload, declare_function
from orchestrator.api.cel.library.patterns import PATTERNS
from orchestrator.api.cel.library.quantities import QUANTITIES
from orchestrator.api.cel.library.strings import STRINGS
from orchestrator.api.cel.library.times import TIMES
from orchestrator.api.cel.library.urls import URLS
from orchestrator.api.cel.library.versions import VERSIONS


def _group_by_function(*libraries: tuple[Overload, ...]) -> dict[str, tuple[Overload, ...]]:
    overloads: dict[str, tuple[Overload, ...]] = {}
    for library in libraries:
        for overload in library:
            overloads[overload.function] = (*overloads.get(overload.function, ()), overload)
    return overloads


FUNCTIONS = _group_by_function(
    OPERATORS,
    CONVERSIONS,
    OPTIONALS,
    STRINGS,
    PATTERNS,
    TIMES,
    LISTS,
    ADDRESSES,
    URLS,
    QUANTITIES,
    VERSIONS,
    FORMAT_FUNCTIONS,
    AUTHORIZATION,
)

PATCHING = _group_by_function(
    (
        declare_function(
            "jsonpatch.escapeKey",
            "string_jsonpatch_escapeKey_string",
            "string -> string",
            lambda text: text.replace("~", "~0").replace("/", "~1"),
        ),
    )
)
"""Functions for expressions that make a JSON patch."""
