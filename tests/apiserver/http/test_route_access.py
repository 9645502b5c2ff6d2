"""Every route of the routing table is called by every kind of caller. A new route needs a row in ``RULES``."""

import re

import pytest

from tests.apiserver.http.route_access import (
    ADMINS,
    CALLERS,
    ROUTES,
    RULES,
    SECRET,
    VALID,
    build_report,
    make_audited_config,
    read_events,
)
from tests.apiserver.http.secured_server import start_secured_server

pytestmark = pytest.mark.real_loop
SECRET_VALUE = "c3dvcmRmaXNo"


async def create_secret(server):
    """Create the Secret, and return its revision."""
    secret = {"metadata": {"name": "vault"}, "data": {"password": SECRET_VALUE}}
    response = await server.api.create("secrets", secret)
    assert response.code == 201
    return str(response.revision)


async def create_credentials(server, admin):
    """The token and the headers of each caller."""
    ended_session = await server.log_in(admin)
    await server.call(ended_session, "/podium/v1/logout", "POST")
    tokens = {
        "anonymous": "",
        "invalid": "guessed",
        "ended session": ended_session,
        "bootstrap": await server.create_bootstrap_token(),
        "no role": await server.create_user("nobody"),
        "admin": admin,
    }
    return {caller: (token, {}) for caller, token in tokens.items()} | {
        "impersonated": (admin, {"Impersonate-User": "eve"})
    }


def test_every_route_has_a_rule():
    assert {route.pattern for route in ROUTES} == RULES.keys()


@pytest.mark.slow
async def test_every_route_authorizes_and_audits_every_caller(tmp_path):
    allowed = dict.fromkeys(RULES, ())
    async with start_secured_server(
        make_audited_config(tmp_path, {"level": "Metadata"}), report=build_report
    ) as server:
        revision = await create_secret(server)
        admin = await server.create_user("admin", "cluster-admin")
        credentials = await create_credentials(server, admin)
        for route in ROUTES:
            rule = RULES[route.pattern]
            path = rule.path.replace("REVISION", revision) or re.sub(r"\{\w+(\.\.\.)?\}", "example", route.pattern)
            credentials["session"] = await server.log_in(admin), {}
            for caller in CALLERS:
                token, headers = credentials[caller]
                status, body = await server.call(
                    token, path, rule.method, headers | {"Audit-Id": f"{caller} {route.pattern}"}
                )
                assert status != 500, (caller, path, body)
                assert caller in ADMINS or not re.search(f"{SECRET_VALUE}|'name': 'vault', 'path'", str(body)), (
                    caller,
                    path,
                )
                is_refused = status in (401, 403) or (rule.refusal and rule.refusal in str(body))
                allowed[route.pattern] += () if is_refused else (caller,)
    assert allowed == {pattern: rule.allowed for pattern, rule in RULES.items()}
    last_events = {event["auditID"]: event for event in read_events(tmp_path) if "responseStatus" in event}
    for pattern, rule in RULES.items():
        for caller in CALLERS:
            event = last_events[f"{caller} {pattern}"]
            if caller in VALID and rule.allowed != CALLERS:
                resource = "" if rule.refusal else rule.resource  # Such a route records its reads separately.
                assert event.get("objectRef", {}).get("resource", "") == resource, (caller, pattern)
                assert event["user"]["username"], (caller, pattern)
                assert ("impersonatedUser" in event) == (caller == "impersonated"), (caller, pattern)


async def test_a_policy_for_secrets_records_every_route_that_shows_a_secret(tmp_path):
    config = make_audited_config(tmp_path, {"level": "Metadata", "resources": [{"resources": ["secrets"]}]})
    async with start_secured_server(config) as server:
        revision = await create_secret(server)
        session = await server.log_in(
            await server.create_user("ann", "cluster-admin"),
            {"Impersonate-User": "eve", "Impersonate-Group": "system:masters"},
        )
        paths = [rule.path.replace("REVISION", revision) for rule in RULES.values() if rule.resource == "secrets"]
        paths.append("/podium/v1/timeline")
        for path in paths:
            await server.call(session, path)
    reads = [event for event in read_events(tmp_path) if event["verb"] in ("get", "list")]
    assert {event["requestURI"] for event in reads} == set(paths)
    users = {(event["user"]["username"], event["impersonatedUser"]["username"], *event["sourceIPs"]) for event in reads}
    assert users == {("system:serviceaccount:default:ann", "eve", "127.0.0.1")}


async def test_a_historical_read_is_authorized_before_the_history_is_searched():
    async with start_secured_server() as server:
        path = f"/podium/v1/at/no-moment{SECRET}"
        assert (await server.call(await server.create_user("nobody"), path))[0] == 403
        assert (await server.call(await server.create_user("admin", "cluster-admin"), path))[0] == 400
