"""Compiles and evaluates the expressions of admission. Pure."""

from typing import Any

from orchestrator.api.admission.expressions import (
    BUDGET,
    CONFIGURATION,
    PATCH,
    TEXT,
    AccessDecider,
    OutOfBudget,
    PolicyScope,
    ResultTypes,
)
from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError, CostExceeded, EvaluationError
from orchestrator.api.cel.json_values import convert_to_json
from orchestrator.api.cel.library import PATCHING
from orchestrator.api.cel.library.authorizer import Authorizer, ResourceCheck
from orchestrator.api.cel.program import TOO_EXPENSIVE, Program, compile_program
from orchestrator.api.cel.types import AUTHORIZER, DYN, RESOURCE_CHECK, VARIABLES, Type, object_type, parse_type
from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict, bounded_cache
from orchestrator.apimachinery.encoded import Object

MAX_CACHED_COMPILERS = 512
MAX_PROGRAMS = 1024
"""The most compiled expressions that are cached for one policy. Validation and evaluation need the same ones."""

_KIND, _RESOURCE = object_type("kubernetes.GroupVersionKind"), object_type("kubernetes.GroupVersionResource")
_USER, _REQUEST = object_type("kubernetes.UserInfo"), object_type("kubernetes.AdmissionRequest")
_NAMESPACE, _METADATA = object_type("kubernetes.Namespace"), object_type("kubernetes.NamespaceMetadata")
_SPEC, _STATUS = object_type("kubernetes.NamespaceSpec"), object_type("kubernetes.NamespaceStatus")
_CONDITION = object_type("kubernetes.NamespaceCondition")


def _declare_fields(type_name: str, *names: str) -> dict[str, Type]:
    return dict.fromkeys(names, parse_type(type_name))


OBJECTS = {
    _KIND.name: _declare_fields("string", "group", "version", "kind"),
    _RESOURCE.name: _declare_fields("string", "group", "version", "resource"),
    _USER.name: {
        **_declare_fields("string", "username", "uid"),
        **_declare_fields("list(string)", "groups"),
        **_declare_fields("map(string,list(string))", "extra"),
    },
    _REQUEST.name: {
        **_declare_fields("string", "subResource", "requestSubResource", "name", "namespace", "operation"),
        **dict.fromkeys(("kind", "requestKind"), _KIND),
        **dict.fromkeys(("resource", "requestResource"), _RESOURCE),
        **_declare_fields("bool", "dryRun"),
        "userInfo": _USER,
        "options": DYN,
    },
    _NAMESPACE.name: {"metadata": _METADATA, "spec": _SPEC, "status": _STATUS},
    _METADATA.name: {
        **_declare_fields("string", "name", "generateName", "namespace", "UID", "resourceVersion"),
        **_declare_fields("map(string,string)", "labels", "annotations"),
        **_declare_fields("timestamp", "creationTimestamp", "deletionTimestamp"),
        **_declare_fields("int", "deletionGracePeriodSeconds", "generation"),
        **_declare_fields("list(string)", "finalizers"),
    },
    _SPEC.name: _declare_fields("list(string)", "finalizers"),
    _STATUS.name: {**_declare_fields("string", "phase"), "conditions": Type("list", "list", (_CONDITION,))},
    _CONDITION.name: {
        **_declare_fields("string", "status", "type", "message", "reason"),
        **_declare_fields("timestamp", "lastTransitionTime"),
    },
}
"""The fields of each Kubernetes object type that admission expressions can access."""
_REQUEST_VARIABLES = {"object": DYN, "oldObject": DYN, "namespaceObject": _NAMESPACE, "request": _REQUEST}
_AUTHORIZER_VARIABLES = {"authorizer": AUTHORIZER, "authorizer.requestResource": RESOURCE_CHECK}
_SCALAR_KINDS = frozenset({"bool", "int", "uint", "double", "string", "bytes", "timestamp", "duration", "null"})


@bounded_cache(MAX_CACHED_COMPILERS, PART_BYTES)
def get_admission_compiler(scope: PolicyScope | None) -> AdmissionCompiler:
    compiler = AdmissionCompiler(None if scope is None else scope.params)
    for name, text in () if scope is None else scope.variables:
        compiler.declare_variable(name, text)
    return compiler


class AdmissionCompiler:
    """The CEL environment (variables, types and functions) of one policy, or of all webhooks."""

    def __init__(self, params: bool | None, types: dict[str, Type] | None = None, objects: Any = None) -> None:
        """Declare the variables and object types of the environment.

        ``params`` says whether the variable ``params`` exists; if it is None, ``variables`` does not exist either.
        ``types`` maps variables to their known types, and ``objects`` maps object types to their fields.
        """
        self._types = {**_REQUEST_VARIABLES, **({"params": DYN} if params else {}), **(types or {})}
        if params is not None:
            self._types["variables"] = VARIABLES
        self._variables: dict[str, Type] = {}
        self._objects = {**OBJECTS, **(objects or {}), VARIABLES.name: self._variables}
        self._programs: dict[str, Program | str] = {}
        self._compiled: BoundedDict[tuple[str, ResultTypes], Program | str] = BoundedDict(MAX_PROGRAMS, PART_BYTES)
        """The program of each compiled expression, or its error message."""

    def declare_variable(self, name: str, text: str) -> None:
        """Add a variable. If its expression does not compile, the expressions that use it fail at evaluation."""
        try:
            program = self.compile(text, ())
        except CelError as error:
            self._programs[name], self._variables[name] = str(error), DYN
            return
        self._programs[name], self._variables[name] = program, _widen_variable_type(program.type)

    def compile(self, text: str, returns: ResultTypes) -> Program:
        """Compile an expression, or return its cached program. Raises CelError, also if the expression gives a value of
        another type than ``returns``."""
        key = text, returns
        cached = self._compiled.get(key)
        if cached is None:
            try:
                cached = self._compile_uncached(text, returns)
            except CelError as error:
                cached = str(error)
            self._compiled.put(key, cached)
        if isinstance(cached, str):
            raise CelError(cached)
        return cached

    def _compile_uncached(self, text: str, returns: ResultTypes) -> Program:
        patches = returns in (CONFIGURATION, PATCH)
        types = self._types if returns == TEXT else {**self._types, **_AUTHORIZER_VARIABLES}
        environment = Environment(types, self._objects, PATCHING if patches else {}, patches)
        try:
            program = compile_program(text, environment)
        except CelError as error:
            message = str(error)
            raise CelError(f"compilation failed: {message}" if message.startswith("ERROR: ") else message) from error
        result_type = program.type.full_name
        if returns and result_type not in returns:
            expected = returns[0] if len(returns) == 1 else f"one of [{' '.join(returns)}]"
            raise CelError(f"must evaluate to {expected} but got {result_type}")
        return program

    def get_variable_program(self, name: str) -> Program:
        """Return the program of a declared variable. Raises EvaluationError if the variable did not compile."""
        program = self._programs[name]
        if isinstance(program, str):
            raise EvaluationError(f'composited variable "{name}" fails to compile: {program}')
        return program


def _widen_variable_type(cel_type: Type) -> Type:
    """The type that a variable has for the expressions that use it."""
    if cel_type.kind in _SCALAR_KINDS:
        return cel_type
    if cel_type.kind in ("list", "map"):
        return Type(cel_type.kind, cel_type.name, tuple(map(_widen_variable_type, cel_type.parameters)))
    return DYN


class Activation:
    """The variables of one request. ``remaining_budget`` is the remaining cost budget of its expressions."""

    def __init__(self, compiler: AdmissionCompiler, values: Object, decide: AccessDecider) -> None:
        self._compiler = compiler
        self.remaining_budget = BUDGET
        self._evaluating: set[str] = set()
        self._values = _LazyRequestValues(values)
        self._values.activation, self._values.decide = self, decide

    def evaluate(self, text: str, returns: ResultTypes) -> tuple[Any, str]:
        """Returns the expression's value and an error message ("" on success). Raises OutOfBudget."""
        try:
            program = self._compiler.compile(text, returns)
        except CelError as error:
            return None, f"compilation error: {error}"
        value, failure = self.run_program(program)
        if not failure and returns in (CONFIGURATION, PATCH):
            try:
                value = convert_to_json(value)
            except CostExceeded:
                failure = TOO_EXPENSIVE
        return value, f"expression '{text}' resulted in error: {failure}" if failure else ""

    def run_program(self, program: Program) -> tuple[Any, str]:
        values = self._values
        value, error, cost = program.evaluate(*[values[name] for name in program.needed])
        if cost > self.remaining_budget:
            raise OutOfBudget(
                "validation failed due to running out of cost budget, no further validation rules will be run"
            )
        self.remaining_budget -= cost
        return value, error

    def evaluate_variable(self, name: str) -> Any:
        """Evaluate the policy's variable ``name``. Raises EvaluationError."""
        if name in self._evaluating:  # The last of two variables with one name holds, and it can refer to that name.
            raise EvaluationError(f'composited variable "{name}" depends on itself')
        self._evaluating.add(name)
        try:
            value, error = self.run_program(self._compiler.get_variable_program(name))
        finally:
            self._evaluating.remove(name)
        if error:
            raise EvaluationError(f'composited variable "{name}" fails to evaluate: {error}')
        return value


class _LazyRequestValues(dict[str, Any]):
    """The variables of a request. Those that few expressions use are computed at their first use."""

    activation: Activation
    decide: AccessDecider

    def __missing__(self, name: str) -> Any:
        value: Any = None  # placeholder for a variable that the expression does not use
        if name == "variables":
            value = _LazyPolicyVariables(self.activation)
        elif name == "authorizer":
            value = Authorizer(self.decide)
        elif name == "authorizer.requestResource":
            value = ResourceCheck(self.decide, _extract_resource_attributes(self["request"]))
        self[name] = value
        return value


class _LazyPolicyVariables(dict[str, Any]):
    """The variables of a policy. Each is evaluated when it is first needed."""

    def __init__(self, activation: Activation) -> None:
        super().__init__()
        self._activation = activation

    def __missing__(self, name: str) -> Any:
        value = self[name] = self._activation.evaluate_variable(name)
        return value


def _extract_resource_attributes(request: Object) -> dict[str, str]:
    """What ``authorizer.requestResource`` checks: the object of the request itself."""
    resource = request.get("requestResource") or {}
    return {
        "group": resource.get("group", ""),
        "version": resource.get("version", ""),
        "resource": resource.get("resource", ""),
        "subresource": request.get("requestSubResource", ""),
        "namespace": request.get("namespace", ""),
        "name": request.get("name", ""),
    }
