"""Programs that ask whether the library uses a C extension keep working."""

import actors


def test_no_c_extension_is_in_use():
    assert actors.compiled.IN_USE is False
