"""A web session is never more than the credential that opened it."""

import datetime
import ssl
import time
from functools import partial

import pytest

from orchestrator.apiserver.authentication.sessions import (
    LINK_SECONDS,
    MAX_LINKS,
    MAX_USER_SESSIONS,
    SESSION_KEYS,
    SESSION_SECONDS,
    LoginLink,
    LoginLinks,
)
from orchestrator.apiserver.frontend_messages import Authenticate, MakeLink, OpenSession
from orchestrator.apiserver.http.session_requests import RECHECK_SECONDS
from orchestrator.apiserver.server import ApiServer
from orchestrator.client.protocol import Identity, Verb
from orchestrator.pki.certificates import (
    CERT_DAYS,
    make_ca,
    make_client_cert,
    make_serving_cert,
)
from orchestrator.store.protocol import Range
from tests.apiserver.harness import request, start_api_server
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import settle
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop
ANN = Identity("ann", ("devs", "system:authenticated"), "u1", {"team": ["red"]}, since=5.0)
NOW = 1_800_000_000.0


def issue_code(links, owner="ann"):
    return links.issue_code(LoginLink(owner, Authenticate(ANN), NOW + 3600, NOW + LINK_SECONDS), NOW)


async def open_session(api, identity=ANN):
    return await api.ask(OpenSession((await api.ask(MakeLink(identity))).code))


async def identify(api, token):
    return (await api.ask(Authenticate(token=token))).identity


def test_a_link_works_once_and_for_a_minute():
    links = LoginLinks()
    used, old = issue_code(links), issue_code(links)
    assert links.redeem_code(used, "", NOW + LINK_SECONDS - 1) is not None
    assert links.redeem_code(used, "", NOW) is None
    assert links.redeem_code(old, "", NOW + LINK_SECONDS) is None
    assert links.redeem_code("guessed", "", NOW) is None


def test_only_the_tab_that_used_a_link_may_ask_again():
    links = LoginLinks()
    code = issue_code(links)
    assert links.redeem_code(code, "first", NOW) is not None
    assert links.redeem_code(code, "other", NOW) is None
    assert links.redeem_code(code, "", NOW) is None
    assert links.redeem_code(code, "first", NOW + 1) is not None
    assert links.redeem_code(code, "first", NOW + LINK_SECONDS) is None


def test_the_user_with_the_most_links_loses_one_at_the_limit():
    links = LoginLinks()
    of_bob, *of_ann = [issue_code(links, "bob"), *(issue_code(links) for _ in range(MAX_LINKS - 1))]
    assert links.redeem_code(of_ann[0], "tab", NOW) is not None
    issue_code(links)
    assert links.redeem_code(of_ann[0], "tab", NOW) is None
    assert links.redeem_code(of_bob, "tab", NOW) is not None


async def test_a_session_has_the_same_identity_at_each_server_for_twelve_hours():
    async with start_secured_server() as server:
        api = server.api
        other = await api.system.spawn(partial(ApiServer, api.store, server.config, tokens=server.signer))
        token = (await open_session(api.api)).token
        await server.time.advance(SESSION_SECONDS - 1)
        assert await identify(api.api, token) == await identify(other, token) == ANN
        await server.time.advance(1)
        assert await identify(api.api, token) is None
        await api.system.stop_actor(other)


async def test_a_token_of_another_cluster_or_a_changed_one_is_refused():
    async with start_secured_server() as server:
        foreign = (await open_session(server.api.api)).token
    async with start_secured_server() as server:
        own = (await open_session(server.api.api)).token
        for token in (foreign, own[:-4], own + "AAAA", "podium-session.", "podium-session.a.b.c", "podium-session.é"):
            assert await identify(server.api.api, token) is None


async def test_a_server_without_a_key_opens_no_session():
    async with start_api_server() as api:
        assert (await open_session(api.api)).token == ""
        assert await identify(api.api, "podium-session.a.b.c") is None


async def test_a_user_has_a_limited_number_of_sessions():
    async with start_secured_server() as server:
        api = server.api.api
        of_bob = (await open_session(api, Identity("bob"))).token
        tokens = [(await open_session(api)).token for _ in range(MAX_USER_SESSIONS)]
        assert await identify(api, tokens[0]) == ANN
        await open_session(api)
        assert [await identify(api, token) for token in (*tokens[:2], of_bob)] == [None, ANN, Identity("bob")]
        assert len((await server.api.store.ask(Range(SESSION_KEYS))).values) == MAX_USER_SESSIONS + 1


async def delete_account(server, session):
    await server.api.delete("serviceaccounts", "ann")


async def recreate_account(server, session):
    await delete_account(server, session)
    await server.create_user("ann")


async def let_token_expire(server, session):
    await server.time.advance(700)


async def log_out(server, session):
    assert (await server.call(session, "/podium/v1/logout", "POST"))[0] == 200


@pytest.mark.parametrize("end_session", [delete_account, recreate_account, let_token_expire, log_out])
async def test_nothing_derived_from_a_session_outlives_it(end_session):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        session, of_bob = (
            await server.log_in(token),
            await server.log_in(await server.create_user("bob", "cluster-admin")),
        )
        assert token.split(".")[2] not in session
        derived = await server.log_in(session)
        _, unused_link = await server.call(session, "/podium/v1/links", "POST")
        watch = await server.send_head(derived, "GET", f"{CONFIG_MAPS}?watch=true")
        assert await watch.read_status() == 200
        await server.time.advance(RECHECK_SECONDS)
        assert not watch.is_closed
        await end_session(server, session)
        assert [(await server.call(ended, CONFIG_MAPS))[0] for ended in (session, derived)] == [401, 401]
        assert (await server.redeem_link(unused_link))[0] == 401
        await server.time.advance(RECHECK_SECONDS)
        assert watch.is_closed
        assert (await server.call(of_bob, CONFIG_MAPS))[0] == (401 if end_session is let_token_expire else 200)


async def test_an_impersonated_session_ends_with_the_permission_to_impersonate():
    async with start_secured_server() as server:
        headers = {"Impersonate-User": "root", "Impersonate-Group": "system:masters"}
        session = await server.log_in(await server.create_user("ann", "cluster-admin"), headers)
        assert (await server.call(session, CONFIG_MAPS))[0] == 200
        assert (await server.call(session, "/podium/v1/links", "POST", {"Impersonate-User": "bob"}))[0] == 403
        await server.api.ask(request(Verb.DELETE, "clusterrolebindings", "ann", namespace=""))
        await settle()
        assert (await server.call(session, CONFIG_MAPS))[0] == 401


async def test_a_bootstrap_token_cannot_open_a_session():
    async with start_secured_server() as server:
        status, error = await server.call(await server.create_bootstrap_token(), "/podium/v1/links", "POST")
        assert (status, error["message"]) == (403, "a bootstrap token cannot open a web session")


async def test_a_session_and_an_open_connection_end_with_their_certificate(tmp_path, monkeypatch):
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    issued = now - datetime.timedelta(days=CERT_DAYS, hours=-1)
    make_client_cert(authority, issued, "ann", ["system:masters"]).save(tmp_path, "ann")
    client_tls = ssl.create_default_context(cadata=authority.certificate.decode())
    client_tls.load_cert_chain(tmp_path / "ann.crt", tmp_path / "ann.key")
    tls = build_server_tls_context(make_serving_cert(authority, now, ["127.0.0.1"]), authority, tmp_path)
    async with start_secured_server(tls=tls) as server:
        session = await server.log_in("", ssl=client_tls)
        with monkeypatch.context() as patches:
            patches.setattr(time, "time", lambda: now.timestamp() + 3601)
            patches.setattr("orchestrator.apiserver.authentication.authenticator.read_system_time", time.time)
            assert (await server.call("", CONFIG_MAPS, ssl=client_tls))[0] == 401
        await server.time.advance(3000)
        assert await identify(server.api.api, session) is not None
        await server.time.advance(601)
        assert await identify(server.api.api, session) is None
