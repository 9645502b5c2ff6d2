"""Forwarding to the machine's name servers."""

from types import SimpleNamespace

import pytest
from dns.message import from_wire, make_query

from orchestrator.network.dns.resolv import RELOAD_SECONDS, MachineNameservers
from orchestrator.network.dns.upstream import UpstreamResolver
from tests.network.dns.upstream import serve_response_code

pytestmark = pytest.mark.real_loop


async def query_response_code(resolver):
    return from_wire(await resolver.forward_query(make_query("example.test", "A").to_wire())).rcode().name


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("SERVFAIL", "NOERROR", "NOERROR"),
        ("REFUSED", "NXDOMAIN", "NXDOMAIN"),
        ("NXDOMAIN", "NOERROR", "NXDOMAIN"),
        ("SERVFAIL", "REFUSED", "REFUSED"),
    ],
)
async def test_the_next_server_is_asked_after_a_failure(first, second, expected):
    async with serve_response_code(first) as first_server, serve_response_code(second) as second_server:
        assert await query_response_code(UpstreamResolver([first_server, second_server])) == expected


async def test_changes_of_resolv_conf_are_followed(tmp_path):
    file, clock = tmp_path / "resolv.conf", SimpleNamespace(now=0.0)
    servers = MachineNameservers(file, "127.0.0.10", lambda: clock.now)
    resolver = UpstreamResolver(servers)
    async with serve_response_code("NXDOMAIN") as old_server, serve_response_code("NOERROR") as new_server:
        for text, expected in (
            (f"nameserver {old_server}", "NXDOMAIN"),
            ("", "NXDOMAIN"),
            (f"nameserver 127.0.0.10\nnameserver {new_server}", "NOERROR"),
        ):
            file.write_text(text)
            clock.now += RELOAD_SECONDS
            assert await query_response_code(resolver) == expected
        assert list(servers) == [new_server]
