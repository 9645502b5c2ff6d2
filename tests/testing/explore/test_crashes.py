import pytest

from orchestrator.testing.explore.oracles.crashes import find_logged_crashes


@pytest.mark.parametrize("crash", ["KeyError: 'size'", "KeyError('size')", "'NoneType' object is not subscriptable"])
def test_a_caught_exception_is_found_in_the_log(crash):
    assert list(find_logged_crashes(f"reconcile failed: {crash}\nretrying").values()) == [crash]


@pytest.mark.parametrize("line", ["ValueError: size is required", "    except KeyError:", '    raise TypeError("x")'])
def test_deliberate_errors_and_source_lines_are_no_crashes(line):
    assert not find_logged_crashes(line)
