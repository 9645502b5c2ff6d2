import pytest

from orchestrator.apiserver.writes.msgpack_template import compile_paths, extract_placeholders


@pytest.mark.parametrize("status", [None, [], {"ip": None}, {"ip": 1}, {"ips": {}}, {"ips": [1]}, {"ips": [{"ip": 1}]}])
def test_a_body_with_a_null_or_a_wrong_type_fits_no_template(status):
    steps = compile_paths([["status", "ip"], ["status", "ips", "*", "ip"]])
    assert not extract_placeholders({"status": status}, steps, [])
