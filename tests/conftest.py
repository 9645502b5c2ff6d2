"""Settings of all tests: async tests run in virtual time and may leave no task, and logs are plain text."""

import gc
import os

import pytest
import structlog
from hypothesis import settings

# No deadline, because the time of an example depends on the load of the machine.
settings.register_profile("podium", deadline=None)
settings.load_profile("podium")

pytest_plugins = [
    "actors.testing.plugin",
    "tests.support.medium",
    "tests.support.sampling",
    "tests.support.timeouts",
    "tests.support.leak_guard",
    "tests.support.contained_exceptions",
]

structlog.configure(
    processors=[
        structlog.processors.add_log_level,
        structlog.processors.format_exc_info,
        structlog.processors.KeyValueRenderer(key_order=["level", "event", "actor"]),
    ],
    cache_logger_on_first_use=False,
)


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from examining the imported modules again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.fixture
def open_umask():
    """A umask that removes no permission, so a file has the mode that its creator asks for."""
    previous = os.umask(0)
    yield
    os.umask(previous)
