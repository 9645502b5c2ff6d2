"""The client of a refused login gets only 401, and the log has the reason."""

import datetime
import ssl
import time
from types import SimpleNamespace

import aiohttp
import pytest

from orchestrator.apiserver.authentication.sessions import LINK_SECONDS, SESSION_SECONDS
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.http.limits import refusal_log
from orchestrator.http.limits.refusal_log import MAX_PERIOD_ENTRIES, MAX_REASON_CHARACTERS, PERIOD_SECONDS
from orchestrator.pki.certificates import (
    CERT_DAYS,
    make_ca,
    make_client_cert,
    make_serving_cert,
)
from tests.apiserver.authentication.issuer import config_with_issuer, publish_keys, sign_token
from tests.apiserver.external_service import run_external_service
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.apiserver.kubelets.harness import start_kubelet_port
from tests.http.limits.clients import settle
from tests.pki.serving import build_server_tls_context

pytestmark = pytest.mark.real_loop


@pytest.fixture
def entries(monkeypatch):
    logged = []
    monkeypatch.setattr(refusal_log, "log", SimpleNamespace(warning=lambda event, **fields: logged.append(fields)))
    return logged


@pytest.fixture
def read_reason(entries):
    async def read(server, token, **options):
        status, body = await server.call(token, CONFIG_MAPS, **options)
        assert (status, body["message"]) == (401, "Unauthorized")
        entry, secret = entries.pop(), token.removeprefix("podium-session.")
        assert entry["client"] == "127.0.0.1"
        assert not any(secret[start : start + 6] in str(entry) for start in range(len(secret) - 5))
        return entry["reason"]

    return read


async def test_the_clusters_own_tokens_have_reasons(read_reason):
    async with start_secured_server(ServerConfig(anonymous=False)) as server:
        ann, bob = await server.create_user("ann"), await server.create_user("bob")
        assert "anonymous access is off" in await read_reason(server, "")
        assert "no authenticator knows" in await read_reason(server, "Zq81Lw0xTT")
        assert "Secret does not exist" in await read_reason(server, "abcdef.0123456789abcdef")
        assert "does not match" in await read_reason(server, (await server.create_bootstrap_token())[:-1] + "0")
        assert "Signature verification failed" in await read_reason(server, ann[:-40] + bob[-40:])
        await server.api.delete("serviceaccounts", "bob")
        assert "bob is gone" in await read_reason(server, bob)
        await server.time.advance(601)
        reason = await read_reason(server, ann)
        assert "default:ann" in reason
        assert "has expired" in reason


async def test_web_sessions_have_reasons(read_reason):
    async with start_secured_server() as server:
        token = await server.create_user("ann")
        closed, session = await server.log_in(token), await server.log_in(token)
        await server.call(closed, "/podium/v1/logout", "POST")
        assert "logout" in await read_reason(server, closed)
        assert "damaged" in await read_reason(server, session[:-8])
        await server.time.advance(601)
        assert "account token has expired" in await read_reason(server, session)
        await server.time.advance(SESSION_SECONDS)
        assert "session has expired" in await read_reason(server, session)


async def test_login_links_have_reasons(entries):
    async with start_secured_server() as server:
        token = await server.create_user("ann")
        used, old = [(await server.call(token, "/podium/v1/links", "POST"))[1] for _ in range(2)]
        assert [(await server.redeem_link(used))[0] for _ in range(2)] == [200, 401]
        assert "ann was already used" in entries.pop()["reason"]
        await server.time.advance(LINK_SECONDS)
        await server.redeem_link(old)
        assert "ann has expired" in entries.pop()["reason"]


async def test_the_port_of_a_kubelet_logs_reasons(entries, tmp_path):
    async with start_kubelet_port(tmp_path) as port:
        await port.get("/pods")
        assert "no bearer token" in entries.pop()["reason"]
        await port.get("/pods", (await port.token("ann"))[:-40] + "A" * 40)
        assert "Signature verification failed" in entries.pop()["reason"]


async def test_a_webhook_neither_hides_the_issuers_reason_nor_logs_the_token(read_reason, tmp_path):
    def quote_token(review):
        return {"status": {"error": "revoked: {0} (ID={0:.9}...)".format(review["spec"]["token"])}}

    async with run_external_service(tmp_path) as service:
        service.answers["/review"] = quote_token
        flags = {"authentication-token-webhook-config-file": str(service.kubeconfig(tmp_path, "/review"))}
        issuers = config_with_issuer(service, tmp_path, claimValidationRules=[{"claim": "team"}]).authentication
        config = ServerConfig(**build_server_settings(flags) | {"authentication": issuers})
        async with start_secured_server(config) as server:
            assert await read_reason(server, "Zq81Lw0xTT4567") == "webhook: revoked: *** ***"
            assert "cannot fetch the issuer's keys" in await read_reason(server, sign_token(service))
            publish_keys(service, "a")
            await server.time.advance(PERIOD_SECONDS)
            assert "expected audience" in await read_reason(server, sign_token(service, aud="other"))
            assert "is expired" in await read_reason(server, sign_token(service, exp=1))
            assert "required claim team" in await read_reason(server, sign_token(service, exp=2**32))
            reason = await read_reason(server, sign_token(service, aud="\x1b[2J\n" + "x" * 5000))
            assert reason.isprintable()
            assert len(reason) < MAX_REASON_CHARACTERS + 10


async def test_client_certificates_have_reasons(entries, read_reason, tmp_path, monkeypatch):
    now, lifetime = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=CERT_DAYS + 1)
    authority = make_ca(now)

    def create_context(issuer, issued):
        make_client_cert(issuer, issued, "ann").save(tmp_path, "ann")
        context = ssl.create_default_context(cadata=authority.certificate.decode())
        context.load_cert_chain(tmp_path / "ann.crt", tmp_path / "ann.key")
        return context

    tls = build_server_tls_context(make_serving_cert(authority, now, ["127.0.0.1"]), authority, tmp_path)
    async with start_secured_server(tls=tls) as server:
        for issuer, issued, reason in (make_ca(now, "other"), now, "issuer"), (authority, now - lifetime, "expired"):
            with pytest.raises(aiohttp.ClientError):
                await server.call("", CONFIG_MAPS, ssl=create_context(issuer, issued))
            await settle()
            assert reason in entries.pop()["reason"]
        monkeypatch.setattr(time, "time", (now + lifetime).timestamp)
        monkeypatch.setattr("orchestrator.apiserver.authentication.authenticator.read_system_time", time.time)
        assert "certificate of ann expired" in await read_reason(server, "", ssl=create_context(authority, now))


async def test_repeated_and_excess_refusals_are_only_counted(entries):
    tokens = [sign_token(SimpleNamespace(url=f"https://{number}.example")) for number in range(MAX_PERIOD_ENTRIES + 2)]
    async with start_secured_server() as server:
        for token in [tokens[0]] * 3 + tokens:
            await server.call(token, CONFIG_MAPS)
        assert len(entries) == MAX_PERIOD_ENTRIES
        assert entries[1]["reason"] == "the token's issuer 'https://1.example' is not configured"
        await server.time.advance(PERIOD_SECONDS)
        assert entries.pop() == {"suppressed": 5}
        for _ in range(2):
            await server.call(tokens[0], CONFIG_MAPS)
    assert entries[-2:] == [entries[0], {"suppressed": 1}]


@pytest.mark.parametrize("header", ["Impersonate-Group", "impersonate-uid", "Impersonate-Extra-Scope"])
async def test_impersonation_without_a_user_is_a_bad_request(header):
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        for _ in ("verified", "cached"):
            assert (await server.call(token, CONFIG_MAPS, headers={header: "a"}))[0] == 400
        assert (await server.call("wrong", CONFIG_MAPS, headers={header: "a"}))[0] == 401
