import pytest

from orchestrator.apiserver.writes.equality import is_equal_ignoring_times


def build_object(name="a", data="a", **entry):
    return {"metadata": {"name": name, "managedFields": [{"manager": "a", "time": "a"} | entry]}, "data": data}


@pytest.mark.parametrize(("field", "is_equal"), [("time", True), ("manager", False), ("name", False), ("data", False)])
def test_only_the_time_of_a_manager_is_no_change(field, is_equal):
    assert is_equal_ignoring_times(build_object(**{field: "b"}), build_object()) is is_equal
