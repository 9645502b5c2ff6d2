import msgspec
import pytest

from orchestrator.apiserver.writes.msgpack_template import compile_paths, compile_template, extract_placeholders


@pytest.mark.parametrize("status", [None, [], {"ip": None}, {"ip": 1}, {"ips": {}}, {"ips": [1]}, {"ips": [{"ip": 1}]}])
def test_a_body_with_a_null_or_a_wrong_type_fits_no_template(status):
    steps = compile_paths([["status", "ip"], ["status", "ips", "*", "ip"]])
    assert not extract_placeholders({"status": status}, steps, [])


def test_a_template_changes_only_its_placeholders_whatever_the_other_values_are():
    lookalikes = [int.from_bytes(b"\xc1" * 8), msgspec.msgpack.decode(b"\xcb" + b"\xc1" * 8), "\xc1" * 13, "ip=a"]

    def build(name, address):
        return {"others": lookalikes, "items": [{"name": name}, {"name": "a"}], "owned": [{f"ip={address}": {}}]}

    paths = {("items", 0, "name"): 1, ("items", 2, "name"): 0, ("absent", "*"): 0}
    template = compile_template(build("a", "a"), paths, {"ip=a": (0, "ip=%s")}, 2)
    assert msgspec.msgpack.decode(template.fill(["b", "c" * 300])) == build("c" * 300, "b")
