from orchestrator.apiserver.authentication.sessions import (
    ACCOUNT_SESSION_SECONDS,
    LINK_SECONDS,
    MAX_LINKS,
    SESSION_SECONDS,
    SessionIssuer,
)
from orchestrator.client.protocol import Identity

ANN = Identity("ann", ("devs", "system:authenticated"), "u1", {"team": ["red"]})
NOW = 1_800_000_000.0


def test_a_link_becomes_a_session_of_the_same_identity() -> None:
    sessions = SessionIssuer(b"k" * 32)
    opened = sessions.redeem_login_code(sessions.issue_login_code(ANN, NOW), NOW + 1)
    assert opened is not None
    assert (opened.user, opened.expires) == ("ann", NOW + 1 + SESSION_SECONDS)
    assert sessions.verify_token(opened.token, NOW + 2) == ANN


def test_a_link_works_once_and_for_a_minute() -> None:
    sessions = SessionIssuer(b"k" * 32)
    used, old = sessions.issue_login_code(ANN, NOW), sessions.issue_login_code(ANN, NOW)
    assert sessions.redeem_login_code(used, NOW) is not None
    assert sessions.redeem_login_code(used, NOW) is None
    assert sessions.redeem_login_code(old, NOW + LINK_SECONDS) is None
    assert sessions.redeem_login_code("guessed", NOW) is None


def test_only_the_tab_that_used_a_link_may_ask_again() -> None:
    sessions = SessionIssuer(b"k" * 32)
    code = sessions.issue_login_code(ANN, NOW)
    assert sessions.redeem_login_code(code, NOW, "first") is not None
    assert sessions.redeem_login_code(code, NOW, "other") is None
    assert sessions.redeem_login_code(code, NOW) is None
    assert sessions.redeem_login_code(code, NOW + 1, "first") is not None
    assert sessions.redeem_login_code(code, NOW + LINK_SECONDS, "first") is None


def test_a_session_ends() -> None:
    sessions = SessionIssuer(b"k" * 32)
    person = sessions.redeem_login_code(sessions.issue_login_code(ANN, NOW), NOW)
    account = sessions.redeem_login_code(sessions.issue_login_code(Identity("system:serviceaccount:a:b"), NOW), NOW)
    assert person is not None
    assert account is not None
    assert sessions.verify_token(person.token, NOW + SESSION_SECONDS) is None
    assert sessions.verify_token(account.token, NOW + ACCOUNT_SESSION_SECONDS - 1) is not None
    assert sessions.verify_token(account.token, NOW + ACCOUNT_SESSION_SECONDS) is None


def test_a_token_of_another_cluster_or_a_changed_one_is_refused() -> None:
    other, sessions = SessionIssuer(b"o" * 32), SessionIssuer(b"k" * 32)
    foreign = other.redeem_login_code(other.issue_login_code(ANN, NOW), NOW)
    own = sessions.redeem_login_code(sessions.issue_login_code(ANN, NOW), NOW)
    assert foreign is not None
    assert own is not None
    head, body, _ = own.token.rsplit(".", 2)
    for token in (foreign.token, f"{head}.{body}.", "podium-session.", "podium-session.a.b.c"):
        assert sessions.verify_token(token, NOW) is None


def test_a_server_without_a_key_opens_no_session() -> None:
    sessions = SessionIssuer(None)
    assert sessions.redeem_login_code(sessions.issue_login_code(ANN, NOW), NOW) is None
    assert sessions.verify_token("podium-session.a.b.c", NOW) is None


def test_unused_links_are_bounded() -> None:
    sessions = SessionIssuer(b"k" * 32)
    first = sessions.issue_login_code(ANN, NOW)
    last = [sessions.issue_login_code(ANN, NOW) for _ in range(MAX_LINKS)][-1]
    assert sessions.redeem_login_code(first, NOW) is None
    assert sessions.redeem_login_code(last, NOW) is not None
