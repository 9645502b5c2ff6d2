"""The library's only reader of annotations.

A *resolved* annotation has no aliases, type variables, ``NewType``, qualifiers such as ``ReadOnly``, or forward
references. The exceptions are an alias where a type refers to itself, and a forward reference to an unknown name.
Annotations are read one at a time, so that one that cannot be evaluated affects no other.
"""

import annotationlib
import builtins
import inspect
import sys
import types
from annotationlib import Format, ForwardRef
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from itertools import starmap
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    LiteralString,
    NamedTuple,
    NewType,
    NotRequired,
    ReadOnly,
    Required,
    TypeAliasType,
    TypeVar,
    TypeVarTuple,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_protocol,
)

Bindings = dict[Any, Any]
"""The types for which type variables stand."""
MAX_CACHED_CLASSES = 4096
_JSON_TYPES = (type(None), bool, int, float, str, bytes, Any, list, dict, Mapping, Sequence, Union)
_ROOT_CLASSES = (("pydantic.main", "BaseModel"), ("msgspec", "Struct"))


class Resolved(NamedTuple):
    hint: Any
    error: Exception | None = None
    """Why a part of the annotation could not be evaluated."""
    is_native: bool = True
    """Whether msgspec understands the annotation as it is written."""


def resolve(hint: Any, owner: Any = None, bindings: Bindings | None = None) -> Resolved:
    """Resolve an annotation of ``owner``, which is a class, a function or an alias."""
    if type(hint) is type:
        return Resolved(hint)
    resolver = _Resolver()
    try:
        return Resolved(resolver.resolve(hint, owner, bindings or {}), resolver.error, resolver.is_native)
    except Exception as error:  # An annotation may be any object, such as a sentence.
        return Resolved(hint, error)


def read_fields(hint: Any) -> dict[str, Resolved]:
    """The annotations of a class, or of a generic class with its arguments, including the inherited ones."""
    with suppress(TypeError):  # An argument has metadata that is not hashable.
        fields = _read_cached_fields(hint)
        if not any(field.error for field in fields.values()):  # An unknown name may be defined later.
            return fields
    return _read_fields(hint)


def _read_fields(hint: Any) -> dict[str, Resolved]:
    cls, bindings = get_origin(hint) or hint, find_bindings(hint)
    is_merged = hasattr(cls, "__required_keys__")  # A ``TypedDict`` has copies of its bases' annotations.
    written: dict[str, tuple[Any, type]] = {}
    for base in reversed(list(bindings) if is_merged else cls.__mro__):
        for name, annotation in read_annotations(base).items():
            if not (is_merged and name in written and written[name][0] == annotation):
                written[name] = annotation, base
    fields = {name: resolve(annotation, base, bindings.get(base)) for name, (annotation, base) in written.items()}
    for name, (annotation, base) in written.items():
        if base is not cls and bindings.get(base) and fields[name].hint != resolve(annotation, base).hint:
            fields[name] = _include_base_arguments(fields[name], bindings)
    return fields


def _include_base_arguments(field: Resolved, classes: Iterable[type]) -> Resolved:
    """An inherited field has its type from the arguments that ``classes`` pass to their bases."""
    written = [(hint, cls) for cls in classes for base in types.get_original_bases(cls) for hint in get_args(base)]
    parts = [field, *starmap(resolve, written)]
    is_native = all(part.is_native for part in parts) and not any(_has_quotes(hint) for hint, _ in written)
    return Resolved(field.hint, next((part.error for part in parts if part.error), None), is_native)


def _has_quotes(hint: Any) -> bool:
    arguments = () if get_origin(hint) is Literal else get_args(strip_metadata(hint))
    return isinstance(strip_metadata(hint), str | ForwardRef) or any(map(_has_quotes, arguments))


_read_cached_fields = lru_cache(MAX_CACHED_CLASSES)(_read_fields)


def find_bindings(hint: Any) -> dict[type, Bindings]:
    """The type arguments of a class and of each of its bases, beginning with the class."""
    cls = get_origin(hint) or hint
    found = {cls: _bind_parameters(cls, get_args(hint))}
    for base in types.get_original_bases(cls):
        if isinstance(origin := get_origin(base) or base, type) and origin.__module__ not in ("builtins", "typing"):
            for ancestor, bindings in find_bindings(resolve(base, cls, found[cls]).hint).items():
                found[ancestor] = found.get(ancestor) or bindings
    return found


def find_type_argument(cls: type, generic: type) -> Any:
    """The type that ``cls`` passes to its base class ``generic``; Any if it passes none."""
    return next(iter(find_bindings(cls).get(generic, {}).values()), Any)


def read_first_parameter(function: Any, bindings: Bindings | None = None, *, skipped: int = 0) -> Resolved:
    """The annotation of the first parameter of a function or constructor, after ``skipped`` others; Any if none."""
    try:
        parameter = list(read_signature(function).parameters.values())[skipped]
    except IndexError, TypeError, ValueError:  # A compiled function may have no signature.
        return Resolved(Any)
    if parameter.annotation is parameter.empty or parameter.kind > parameter.POSITIONAL_OR_KEYWORD:
        return Resolved(Any)
    while isinstance(function, partial):
        function = function.func
    if isinstance(function, type):
        base = next(base for base in function.__mro__ if "__init__" in vars(base))
        function, bindings = vars(base)["__init__"], find_bindings(function).get(base)
    return resolve(parameter.annotation, function, bindings)


def read_signature(function: Callable[..., Any]) -> inspect.Signature:
    """Raises ``ValueError`` if the function has none."""
    with suppress(TypeError, AttributeError):  # as in ``read_annotations``
        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    return inspect.signature(_copy_with_read_annotations(function))


def _copy_with_read_annotations(function: Any) -> Any:
    if isinstance(function, partial):
        return partial(_copy_with_read_annotations(function.func), *function.args, **function.keywords)
    if isinstance(function, type | types.MethodType):
        method = function.__init__ if isinstance(function, type) else function.__func__  # type: ignore[misc]
        return types.MethodType(_copy_with_read_annotations(method), function)
    if not isinstance(function := inspect.unwrap(function), types.FunctionType):
        raise ValueError(f"{function!r} has no signature")
    copy = _replace_code(function, function.__code__)
    copy.__annotations__ = read_annotations(function)
    return copy


def read_annotations(owner: Any) -> dict[str, Any]:
    """The annotations of a class without its bases, or of a function, as they are written."""
    with suppress(Exception):
        return annotationlib.get_annotations(owner, format=Format.FORWARDREF)
    # Python evaluates all annotations together, and one such as ``"Logger" | None`` raises in each of its formats.
    code = owner.__annotate__.__code__
    constants = tuple(_Quoted(constant) if type(constant) is str else constant for constant in code.co_consts)
    annotate = _replace_code(owner.__annotate__, code.replace(co_consts=constants))
    texts = annotationlib.call_annotate_function(annotate, Format.STRING, owner=owner)
    return {str(name): str(text) for name, text in texts.items()}


class _Quoted(str):
    """A string in an annotation, which has the operators of a type."""

    __slots__ = ()

    def __or__(self, other: Any) -> Any:
        return _Quoted(f"({self}) | ({other if isinstance(other, str) else annotationlib.type_repr(other)})")

    __ror__ = __or__

    def __getitem__(self, arguments: Any) -> Any:
        return self


def _replace_code(function: Any, code: types.CodeType) -> types.FunctionType:
    parts = (function.__defaults__, function.__closure__, function.__kwdefaults__)
    return types.FunctionType(code, function.__globals__, None, *parts)


def read_written_types(cls: type) -> dict[str, Any]:
    """The evaluated annotations of a class, with their aliases and type variables. Stored checksums cover these."""
    with suppress(Exception):
        return get_type_hints(cls)
    hints = {}
    for base in reversed(cls.__mro__):
        for name, hint in read_annotations(base).items():
            hints[name] = hint
            with suppress(Exception):
                holder = types.SimpleNamespace(__annotations__={name: hint})
                hints[name] = get_type_hints(holder, *_find_scopes(base))[name]
    return hints


def strip_metadata(hint: Any) -> Any:
    return hint.__origin__ if get_origin(hint) is Annotated else hint


def list_union_members(hint: Any) -> list[Any]:
    """The members of a resolved union, including those of the unions in it. Any other type is its only member."""
    inner = strip_metadata(hint)
    if get_origin(inner) is Union:
        return [member for argument in get_args(inner) for member in list_union_members(argument)]
    return list_union_members(inner.__value__) if isinstance(inner, TypeAliasType) else [hint]


def find_class(hint: Any) -> Any:
    """The class of a resolved annotation, such as ``list`` for ``Annotated[list[int], ...]``."""
    if isinstance(hint, type):
        return hint
    hint = strip_metadata(hint)
    return get_origin(hint) or hint


class _Resolver:
    def __init__(self, *, finds_json: bool = True) -> None:
        self.error: Exception | None = None
        self.is_native = True
        self._finds_json = finds_json
        self._open: list[tuple[Any, Any]] = []  # the aliases and forward references that are being expanded

    def resolve(self, hint: Any, owner: Any, bindings: Bindings) -> Any:
        if isinstance(hint, type):  # pydantic's ``Page[T]`` is a class.
            parameters = getattr(hint, "__pydantic_generic_metadata__", {}).get("parameters", ())
            generic: Any = hint
            return generic[tuple(bindings.get(p, p) for p in parameters)] if bindings.keys() & parameters else hint
        origin, arguments = get_origin(hint), get_args(hint)
        if isinstance(hint, str | ForwardRef):
            return self.expand(ForwardRef(hint) if isinstance(hint, str) else hint, owner, bindings)
        if _is_alias(hint):
            return hint if hint.__module__ == __name__ else self.expand(hint, hint, {})
        if isinstance(hint, TypeVar):
            return bindings[hint] if hint in bindings else self.resolve(_find_bound(hint), owner, {hint: Any})
        if isinstance(hint, NewType):
            return self.resolve(hint.__supertype__, owner, bindings)
        self.is_native &= origin is not ReadOnly and hint is not LiteralString
        if origin in (ReadOnly, Required, NotRequired, Final):
            return self.resolve(arguments[0], owner, bindings)
        if origin is Annotated:
            return Annotated[(self.resolve(hint.__origin__, owner, bindings), *hint.__metadata__)]
        if origin is None or origin is Literal:
            return type(None) if hint is None else str if hint is LiteralString else hint
        resolved = tuple(part for argument in arguments for part in self._resolve_argument(argument, owner, bindings))
        if _is_alias(origin):
            arguments_by_name = _bind_parameters(origin, resolved)
            self.is_native &= tuple(arguments_by_name.values()) == resolved  # msgspec knows no defaults and no ``*Ts``.
            return self.expand(origin, origin, arguments_by_name)
        return hint if resolved == arguments else origin[resolved if len(resolved) != 1 else resolved[0]]

    def _resolve_argument(self, argument: Any, owner: Any, bindings: Bindings) -> Sequence[Any]:
        match get_args(argument):
            case [TypeVarTuple() as variable] if variable in bindings:
                return tuple(bindings[variable])
        return [self.resolve(argument, owner, bindings)]

    def expand(self, name: Any, owner: Any, bindings: Bindings) -> Any:
        """The type for which an alias or a forward reference stands."""
        if (name, bindings) in self._open:
            self.is_native = False
            arguments = (name, owner, tuple(bindings.items()))
            return Any if not self._finds_json or _is_json(*arguments) else _defer(*arguments)
        self.is_native &= not _is_alias(owner) if isinstance(name, ForwardRef) else isinstance(name, TypeAliasType)
        self._open.append((name, bindings))
        try:
            hint = self._evaluate(name, owner)
            return hint if isinstance(hint, ForwardRef) and self.error else self.resolve(hint, owner, bindings)
        finally:
            self._open.pop()

    def _evaluate(self, name: Any, owner: Any) -> Any:
        """After an error, returns as much as can be evaluated, which may show that a field is durable."""
        try:
            return _evaluate_name(name, owner, Format.VALUE)
        except Exception as error:
            self.error = self.error or error
        with suppress(Exception):
            return _evaluate_name(name, owner, Format.FORWARDREF)
        if isinstance(name, ForwardRef):
            return name
        return ForwardRef(annotationlib.call_evaluate_function(name.evaluate_value, Format.STRING))


def _evaluate_name(name: Any, owner: Any, format: Format) -> Any:
    if not isinstance(name, ForwardRef):
        is_whole = format is Format.VALUE
        return name.__value__ if is_whole else annotationlib.call_evaluate_function(name.evaluate_value, format)
    module_names, local_names = _find_scopes(owner)
    return name.evaluate(globals=None if name.__forward_module__ else module_names, locals=local_names, format=format)


def _find_scopes(owner: Any) -> tuple[dict[str, Any], dict[str, Any]]:
    """The global and the local names for the annotations of ``owner``."""
    module = sys.modules.get(getattr(owner, "__module__", ""))
    owner = owner if isinstance(owner, type) else inspect.unwrap(owner)
    module_names = getattr(owner, "__globals__", None) or getattr(module, "__dict__", {})
    local_names = {parameter.__name__: parameter for parameter in getattr(owner, "__type_params__", ())}
    if isinstance(annotate := getattr(owner, "__annotate__", None), types.FunctionType):
        for name, cell in zip(annotate.__code__.co_freevars, annotate.__closure__ or (), strict=True):
            with suppress(ValueError):  # The variable is not assigned.
                local_names[name] = cell.cell_contents
    if isinstance(owner, type):
        for name, value in vars(owner).items():  # A field such as ``date: date = None`` does not hide the class.
            is_known = name in module_names or name in local_names or name in vars(builtins)
            if not is_known or issubclass(type(value), type) or _is_alias(value):
                local_names[name] = value
    elif _is_alias(owner):
        local_names[owner.__name__] = owner
    return module_names, local_names


def _is_alias(hint: Any) -> bool:
    return type(hint).__name__ == "TypeAliasType"  # pydantic uses the class of ``typing_extensions``.


def _find_bound(variable: TypeVar) -> Any:
    """The type of a variable without an argument. No decoder can choose among constraints, or among all models."""
    try:
        bound = variable.__bound__
    except NameError:  # Only type checkers know the bound.
        return Any
    is_root = isinstance(bound, type) and (bound.__module__, bound.__name__) in _ROOT_CLASSES
    return Any if bound is None or is_root or is_protocol(find_class(bound)) else bound


def _bind_parameters(generic: Any, arguments: tuple[Any, ...]) -> Bindings:
    parameters = (
        getattr(generic, "__type_params__" if _is_alias(generic) else "__parameters__", ()) if arguments else ()
    )
    values = list(arguments)
    for index, parameter in enumerate(parameters):
        if isinstance(parameter, TypeVarTuple):
            end = len(values) - (len(parameters) - index - 1)
            values[index:end] = [tuple(values[index:end])]
        elif index == len(values) and getattr(parameter, "has_default", bool)():
            values.append(resolve(parameter.__default__, generic, dict(zip(parameters, values, strict=False))).hint)
    return dict(zip(parameters, values, strict=False))


def _is_json(name: Any, owner: Any, bindings: tuple[Any, ...]) -> bool:
    """Whether a type that refers to itself has only values that are decoded in the same way under ``Any``."""
    hints = [_Resolver(finds_json=False).expand(name, owner, dict(bindings))]
    for hint in hints:
        if find_class(hint) not in _JSON_TYPES:
            return False
        hints += get_args(strip_metadata(hint))
    return True


@lru_cache(MAX_CACHED_CLASSES)
def _defer(name: Any, owner: Any, bindings: tuple[Any, ...]) -> Any:
    """An alias whose value is resolved."""
    type Recursive = _Resolver().expand(name, owner, dict(bindings))  # type: ignore[valid-type]
    return Recursive
