"""Deprecated members of classes.

A member warns when it is read or assigned on an instance, and when a subclass overrides it. Reading it on the class
does not warn, because ``help``, ``inspect`` and ``unittest.mock`` read all members.
"""

from __future__ import annotations

from inspect import getattr_static
from operator import attrgetter
from typing import Any

from actors.deprecation.warning import OWN_PACKAGES, warn_deprecated


class DeprecatedMember:
    """A deprecated method or default ``value``. An instance or a subclass may replace it, like any class attribute.

    ``replacement`` is what the warning recommends.
    """

    def __init__(self, value: Any, replacement: str = "") -> None:
        self._value = value
        self._replacement = replacement

    def __set_name__(self, owner: type, name: str) -> None:
        self._owner, self._name = owner, name
        self._slot = name
        """The key under which an instance stores an assigned value."""

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        if instance is None:
            return self._get_default(None, owner)
        self.warn(type(instance))
        return self.read(instance)

    def __set__(self, instance: Any, value: Any) -> None:
        self.warn(type(instance))
        if not hasattr(instance, "__dict__"):
            raise AttributeError(f"{type(instance).__name__!r} object attribute {self._name!r} is read-only")
        vars(instance)[self._slot] = value

    def __delete__(self, instance: Any) -> None:
        if self._slot not in getattr(instance, "__dict__", ()):
            raise AttributeError(self._name)
        del vars(instance)[self._slot]

    def __call__(self, *args: Any, **options: Any) -> Any:
        """Call the method. Code that takes it from the class's namespace expects a function."""
        self.warn(self._owner)
        return self._get_default(None, self._owner)(*args, **options)

    def warn(self, cls: type) -> None:
        """Warn about a use of this member in ``cls``, under the name of the library's class that the program uses."""
        own_class = next((base for base in cls.__mro__ if _is_own_subclass(base, self._owner)), self._owner)
        warn_deprecated(f"{own_class.__name__}.{self._name}", self._replacement)

    def read(self, instance: Any) -> Any:
        """The value for ``instance``, without a warning."""
        # If the class has an override, this is a call through ``super()``, which ignores the instance's attributes.
        if self._slot in getattr(instance, "__dict__", ()) and getattr_static(type(instance), self._name) is self:
            return vars(instance)[self._slot]
        return self._get_default(instance, type(instance))

    def adapt_subclass(self, subclass: type) -> None:
        """Warn if ``subclass``, or a mixin that it adds, overrides this member."""
        if _adds_override(subclass, self._owner, self._name):
            self.warn(subclass)

    def _get_default(self, instance: Any, owner: type | None) -> Any:
        return _bind(self._value, instance, owner)


class DeprecatedAlias(DeprecatedMember):
    """The released name of the method or property ``target``.

    A public ``target`` is the replacement. A private one is what the library calls, so an override of the released name
    also overrides ``target``.
    """

    def __init__(self, target: str, replacement: str = "") -> None:
        self._target = target
        self._is_private = target.startswith("_")
        super().__init__(None, replacement or ("" if self._is_private else target))

    def __set_name__(self, owner: type, name: str) -> None:
        super().__set_name__(owner, name)
        self._slot = self._target if self._is_private else name

    def adapt_subclass(self, subclass: type) -> None:
        super().adapt_subclass(subclass)
        if not self._is_private:
            return
        if _adds_override(subclass, self._owner, self._name):
            setattr(subclass, self._target, getattr_static(subclass, self._name))
        elif self._target in vars(subclass):  # The released name must lead to the subclass's implementation.
            alias = DeprecatedAlias(self._target, self._replacement)
            alias.__set_name__(subclass, self._name)
            setattr(subclass, self._name, alias)

    def _get_default(self, instance: Any, owner: type | None) -> Any:
        # Not the instance's ``target``: that may be an override which is calling this member through ``super()``.
        return _bind(getattr_static(self._owner, self._target), instance, owner)


class DeprecatedAttribute(DeprecatedMember):
    """The released name of the instance attribute at ``path``, such as ``"history"`` or ``"_runtime.store"``."""

    def __init__(self, path: str, replacement: str = "") -> None:
        super().__init__(None, replacement or ("" if path.startswith("_") else path))
        self._path = path
        self._holder, _, self._attribute = path.rpartition(".")

    def __set__(self, instance: Any, value: Any) -> None:
        self.warn(type(instance))
        setattr(self._get_holder(instance), self._attribute, value)

    def __delete__(self, instance: Any) -> None:
        delattr(self._get_holder(instance), self._attribute)

    def read(self, instance: Any) -> Any:
        return attrgetter(self._path)(instance)

    def _get_default(self, instance: Any, owner: type | None) -> Any:
        return self

    def _get_holder(self, instance: Any) -> Any:
        return attrgetter(self._holder)(instance) if self._holder else instance


class HasDeprecatedMembers:
    """The base of a class with deprecated members. It detects the subclasses that override them."""

    __slots__ = ()

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        for member in find_deprecated_members(*cls.__mro__[1:]).values():
            member.adapt_subclass(cls)


def find_deprecated_members(*classes: type) -> dict[str, DeprecatedMember]:
    """The deprecated members that ``classes`` declare, by name. The first declaration of a name counts."""
    return {
        name: member
        for cls in reversed(classes)
        for name, member in vars(cls).items()
        if isinstance(member, DeprecatedMember)
    }


def warn_about_patches(cls: type) -> None:
    """Warn about the deprecated members that were replaced on the library's own classes among the bases of ``cls``."""
    members = find_deprecated_members(*cls.__mro__)
    for base in cls.__mro__:
        for name in members.keys() & vars(base).keys():
            if _is_own_subclass(base, HasDeprecatedMembers) and not isinstance(vars(base)[name], DeprecatedMember):
                members[name].warn(base)


def read_without_warning(instance: object, name: str) -> Any:
    """``getattr`` for the library, which must honour what a program has put in place of a deprecated member."""
    member = getattr_static(type(instance), name)
    return member.read(instance) if isinstance(member, DeprecatedMember) else getattr(instance, name)


def _adds_override(subclass: type, owner: type, name: str) -> bool:
    """Whether ``subclass`` gets ``name`` from its own body or from a mixin, rather than from ``owner``'s family."""
    definer = next(cls for cls in subclass.__mro__ if name in vars(cls))
    is_new = definer is subclass or not issubclass(definer, owner)
    return is_new and not isinstance(vars(definer)[name], DeprecatedMember)


def _is_own_subclass(cls: type, owner: type) -> bool:
    return issubclass(cls, owner) and cls.__module__.partition(".")[0] in OWN_PACKAGES


def _bind(value: Any, instance: Any, owner: type | None) -> Any:
    return value.__get__(instance, owner) if hasattr(type(value), "__get__") else value
