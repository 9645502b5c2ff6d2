"""Expressions that choose devices: whether they compile, and their results."""

from typing import TYPE_CHECKING

from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden, invalid, required, too_long
from orchestrator.apimachinery.quantity import Quantity

if TYPE_CHECKING:
    from orchestrator.api.cel.program import Program

MAX_ESTIMATED_COST = 1_000_000
_MAX_ENTRIES, _MAX_TEXT_LENGTH = 32, 64
MAX_EXPRESSION = 10 * 1024
CACHE_SIZE = 256
GUARD_ADVICE = (
    ". consider using CEL optional chaining (.? followed by orValue()) or guarding the check with has() for optional"
    " fields"
)


def validate_device_selector(selector: Object, path: Path) -> list[FieldError]:
    cel = selector.get("cel")
    if cel is None:
        return [required(path.child("cel"))]
    place, text = path.child("cel", "expression"), cel.get("expression") or ""
    if len(text) > MAX_EXPRESSION:
        return [too_long(place, MAX_EXPRESSION)]
    compile_error = _get_compile_error(text)
    if compile_error:
        return [invalid(place, text, compile_error)]
    return (
        ratchet([forbidden(place, "too complex, exceeds cost limit")])
        if _estimate_cost(text) > MAX_ESTIMATED_COST
        else []
    )


@bounded_cache(CACHE_SIZE, PART_BYTES)
def _estimate_cost(text: str) -> int:
    """The cost of a valid selector for a device with the most and the longest attributes."""
    from orchestrator.api.cel.estimates import CostEstimator
    from orchestrator.api.cel.schemas import DeclaredType
    from orchestrator.api.cel.types import parse_type

    class DeviceType(DeclaredType):
        def find_at_path(self, path: tuple[str, ...]) -> DeclaredType | None:
            is_map = len(path) < 4 and path[-1:] not in (("driver",), ("@keys",))
            return DeclaredType(self.type, 0, _MAX_ENTRIES if is_map else _MAX_TEXT_LENGTH) if path else None

    program = _compile_selector(text)
    assert not isinstance(program, str)
    return CostEstimator(DeviceType(parse_type("dyn"), 0)).estimate(program.tree)[1]


def _get_compile_error(text: str) -> str:
    """Why the expression cannot choose a device; "" if it can."""
    program = _compile_selector(text)
    return program if isinstance(program, str) else ""


@bounded_cache(CACHE_SIZE, PART_BYTES)
def _compile_selector(text: str) -> Program | str:
    from orchestrator.api.cel.checker import Environment
    from orchestrator.api.cel.errors import CelError
    from orchestrator.api.cel.program import compile_program
    from orchestrator.api.cel.types import object_type, parse_type

    device = object_type("kubernetes.DRADevice")
    fields = {
        "driver": parse_type("string"),
        "allowMultipleAllocations": parse_type("bool"),
        "attributes": parse_type("map(string,map(string,dyn))"),
        "capacity": parse_type("map(string,map(string,quantity))"),
    }
    try:
        program = compile_program(text, Environment({"device": device}, {device.name: fields}, allows_bind=True))
    except CelError as error:
        return f"compilation failed: {error}"
    if program.type.kind in ("bool", "dyn"):
        return program
    return f"must evaluate to bool or the unknown type, not {program.type.full_name}"


def evaluate_selector(text: str, device: Object) -> bool | str:
    """The result of the expression for a ``build_device_variable``, or the message of its error."""
    from orchestrator.api.cel.values import runtime_type

    program = _compile_selector(text)
    if isinstance(program, str):
        return f"CEL compile error: {program}"
    value, error, _ = program.evaluate(device)
    if error:
        return f"CEL runtime error: {error}{GUARD_ADVICE if 'no such key:' in error else ''}"
    if isinstance(value, bool):
        return value
    return f"CEL runtime error: CEL result of type {runtime_type(value).name} could not be converted to bool"


class _DomainMap(dict[str, Object]):
    """Attributes or capacities by domain. An unknown domain has none, and is no error."""

    def __contains__(self, domain: object) -> bool:
        return True

    def __missing__(self, domain: str) -> Object:
        return {}


def build_device_variable(driver: str, device: Object) -> Object:
    """The value of ``device`` in expressions, for a device of a ResourceSlice."""
    from orchestrator.api.cel.library.versions import parse_semver

    attributes, capacity = _DomainMap(), _DomainMap()
    for name, attribute in (device.get("attributes") or {}).items():
        domain, _, short = name.rpartition("/")
        for value_type, value in attribute.items():
            if value_type == "version":
                value = parse_semver(value)
            elif value_type == "versions":
                value = [parse_semver(version) for version in value]
            attributes.setdefault(domain or driver, {})[short] = value
    for name, entry in (device.get("capacity") or {}).items():
        domain, _, short = name.rpartition("/")
        capacity.setdefault(domain or driver, {})[short] = Quantity.parse(entry.get("value") or 0)
    shared = bool(device.get("allowMultipleAllocations"))
    return {"driver": driver, "allowMultipleAllocations": shared, "attributes": attributes, "capacity": capacity}
