"""Plants an exception in a function, for the calls that concern one object."""

import inspect

from tests.support.degradations import read_causes


class PlantedError(Exception):
    pass


class Plant:
    """Makes ``owner.name`` raise while ``is_active``, if ``concerns`` is true for the arguments of the call."""

    def __init__(self, monkeypatch, owner, name, concerns):
        self.is_active, self.count = True, 0
        original = getattr(owner, name)

        def call(*arguments, **options):
            if self.is_active and concerns(*arguments):
                self.count += 1
                raise PlantedError
            return original(*arguments, **options)

        async def call_async(*arguments, **options):
            return await call(*arguments, **options)

        monkeypatch.setattr(owner, name, call_async if inspect.iscoroutinefunction(original) else call)


def read_suspended(system):
    """What ``podium status`` says about suspended objects."""
    return read_causes(system).get("suspended-objects", "")
