"""Checks the warning about a deprecated name."""

import inspect
from contextlib import contextmanager

import pytest


@contextmanager
def expect_deprecation(message):
    """Expect a warning that contains ``message``. All warnings must point at the caller's file."""
    caller = inspect.currentframe().f_back.f_back.f_code.co_filename
    with pytest.warns(DeprecationWarning) as caught:  # noqa: PT030
        yield
    assert any(message in str(warning.message) for warning in caught), [str(warning.message) for warning in caught]
    assert {warning.filename for warning in caught} == {caller}
