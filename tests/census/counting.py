"""Counts the entries of the containers that Podium's objects and modules hold."""

import gc
from collections import Counter, deque
from itertools import pairwise
from types import MemberDescriptorType, ModuleType

from orchestrator.apimachinery.bounded_cache import BoundedDict

PACKAGES = ("orchestrator.", "actors.")
CONTAINERS = (dict, list, set, deque)


def list_fields(obj):
    fields = dict(getattr(obj, "__dict__", {}))
    for base in type(obj).__mro__:
        slots = [name for name, member in vars(base).items() if isinstance(member, MemberDescriptorType)]
        fields |= {name: getattr(obj, name, None) for name in slots if name != "__dict__"}
    return fields


def count_entries(value, depth=2):
    """The entries of a container and of the containers in it. A container with its own limit counts as empty."""
    if not issubclass(type(value), CONTAINERS) or type(value) is BoundedDict:
        return 0
    if type(value) is deque and value.maxlen:
        return 0
    items = value.values() if isinstance(value, dict) else value
    return len(value) + (sum(count_entries(item, depth - 1) for item in items) if depth else 0)


def take_census():
    """The size of the largest container for each ``Class.field`` and ``module.name``."""
    gc.unfreeze()
    gc.collect()
    census = Counter()
    for obj in gc.get_objects():
        kind = type(obj)
        module, owner = (obj.__name__,) * 2 if kind is ModuleType else (kind.__module__, kind.__name__)
        if isinstance(module, str) and module.startswith(PACKAGES):
            for field, value in list_fields(obj).items():
                census[f"{owner}.{field}"] = max(census[f"{owner}.{field}"], count_entries(value))
    return census


def find_growth(censuses, step):
    """The sizes of each container that has gained at least ``step`` entries from every census to the next."""
    series = {name: [census[name] for census in censuses] for name in sorted(censuses[-1])}
    return {name: sizes for name, sizes in series.items() if all(new - old >= step for old, new in pairwise(sizes))}
