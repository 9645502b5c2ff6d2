"""The protocol state machine, including invalid and malicious input."""

import random
from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from actors.remote_errors import ConnectionViolation
from actors.remoting import wire
from actors.remoting.handshake import HIGHEST_VERSION, LOWEST_VERSION, MAGIC, Handshake, Hello
from actors.remoting.limits import HANDSHAKE_FRAME_BYTES, Limits
from actors.remoting.security import Secret, SecretProver
from actors.remoting.session import OPENED, ProtocolSession

LIMITS = Limits(window_bytes=1000, frame_bytes=2000)
SECRET = Secret(b"known to both machines")


def make_hello(name: str, /, **changes: Any) -> Hello:
    default = Hello(
        MAGIC, LOWEST_VERSION, HIGHEST_VERSION, name, 1, name[:1].encode() * 32, "secret", LIMITS.window_bytes, 2000
    )
    return msgspec.structs.replace(default, **changes)


def make_session(
    name: str, /, *, dialer: bool, secret: Secret = SECRET, limits: Limits = LIMITS, **changes: Any
) -> ProtocolSession:
    return ProtocolSession(Handshake(make_hello(name, **changes), SecretProver(secret), dialer=dialer), limits, 0.0)


def take_output(machine: ProtocolSession) -> bytes:
    output = b"".join(machine.output)
    machine.output.clear()
    return output


def run_handshake(dialer: ProtocolSession, acceptor: ProtocolSession) -> None:
    """Exchange the output of both sessions until there is none."""
    while (dialer_output := take_output(dialer)) or dialer.output:
        acceptor.receive(dialer_output, 0.0)
        acceptor_output = take_output(acceptor)
        if acceptor_output:
            dialer.receive(acceptor_output, 0.0)


def open_session_pair(limits: Limits = LIMITS) -> tuple[ProtocolSession, ProtocolSession]:
    dialer, acceptor = make_session("d", dialer=True, limits=limits), make_session("a", dialer=False, limits=limits)
    run_handshake(dialer, acceptor)
    assert dialer.open
    assert acceptor.open
    return dialer, acceptor


def make_tell_frame(body: bytes = b"body") -> bytes:
    return wire.encode_tell(False, b"path", b"envelope", b"", body)


def test_mail_of_any_shape_comes_out_as_it_went_in_however_it_is_cut() -> None:
    _, acceptor = open_session_pair(Limits(window_bytes=10**6, frame_bytes=2000))
    source = random.Random(1)
    frames = [
        (True, b"p" * 3, b"e" * 7, b"", b"x" * 1900),
        (False, b"", b"", b"tr", b""),
        (True, b"\xff" * 300, b"", b"", b"y"),
    ] * 20
    data = b"".join(wire.encode_tell(*frame) for frame in frames)
    events = []
    while data:
        cut = source.randint(1, 700)
        events += acceptor.receive(data[:cut], 0.0)
        data = data[cut:]
    assert [(bool(event[1]), *event[2:6]) for event in events] == frames


def test_a_length_above_the_limit_is_refused_before_its_bytes_come() -> None:
    """SEMANTICS 15.15"""
    for stranger in (make_session("a", dialer=False), open_session_pair()[1]):
        with pytest.raises(ConnectionViolation, match="expected a frame of 1 to"):
            stranger.receive(b"\xff\xff\xff\xff", 0.0)
        assert stranger.buffered_bytes == 0
    with pytest.raises(ConnectionViolation, match="found one of 0"):
        make_session("a", dialer=False).receive(b"\0\0\0\0", 0.0)


def test_a_stranger_can_have_no_more_kept_than_a_handshake_takes() -> None:
    """SEMANTICS 15.15"""
    stranger = make_session("a", dialer=False)
    stranger.receive(wire.LENGTH.pack(HANDSHAKE_FRAME_BYTES), 0.0)
    stranger.receive(b"x" * (HANDSHAKE_FRAME_BYTES - 1), 0.0)
    assert stranger.buffered_bytes == HANDSHAKE_FRAME_BYTES + 3
    with pytest.raises(ConnectionViolation):
        stranger.receive(b"x", 0.0)


def test_mail_without_credit_breaks_the_connection() -> None:
    """SEMANTICS 15.12"""
    _, acceptor = open_session_pair()
    frame = make_tell_frame(b"x" * 300)
    for _ in range(4):  # A frame is sent while any credit is left, so the last one makes it negative.
        acceptor.receive(frame, 0.0)
    with pytest.raises(ConnectionViolation, match="without credit"):
        acceptor.receive(frame, 0.0)


def test_credit_is_granted_again_in_portions_for_all_that_was_taken() -> None:
    dialer, acceptor = open_session_pair()
    frame = make_tell_frame(b"x" * 100)
    for _ in range(200):
        assert dialer.credit > 0
        dialer.credit -= len(frame)
        for event in acceptor.receive(frame, 0.0):
            acceptor.return_credit(event[-1])
        dialer.receive(take_output(acceptor), 0.0)
    assert LIMITS.window_bytes * 3 / 4 < dialer.credit <= LIMITS.window_bytes


def test_a_grant_above_the_window_breaks_the_connection() -> None:
    dialer, _ = open_session_pair()
    with pytest.raises(ConnectionViolation, match="expected a credit of at most 1000"):
        dialer.receive(wire.encode_credit(1), 0.0)


def test_a_recorded_proof_opens_nothing_a_second_time() -> None:
    """SEMANTICS 15.10"""
    dialer, acceptor = make_session("d", dialer=True), make_session("a", dialer=False)
    first = take_output(dialer)
    acceptor.receive(first, 0.0)
    dialer.receive(take_output(acceptor), 0.0)
    proof = take_output(dialer)
    again = make_session("a", dialer=False, nonce=b"n" * 32)
    again.receive(first, 0.0)
    with pytest.raises(ConnectionViolation, match="does not fit") as refused:
        again.receive(proof, 0.0)
    assert refused.value.code == "secret"


def test_a_proof_that_is_sent_back_opens_nothing() -> None:
    """SEMANTICS 15.10"""
    dialer, mirror = make_session("d", dialer=True), make_session("m", dialer=False)
    mirror.receive(take_output(dialer), 0.0)
    dialer.receive(take_output(mirror), 0.0)
    with pytest.raises(ConnectionViolation, match="does not fit"):
        dialer.receive(take_output(dialer), 0.0)
    assert not dialer.open


def test_who_accepts_is_proved_too() -> None:
    """SEMANTICS 15.10"""
    dialer, impostor = (
        make_session("d", dialer=True),
        make_session("a", dialer=False, secret=Secret(b"something else again")),
    )
    impostor.receive(take_output(dialer), 0.0)
    dialer.receive(take_output(impostor), 0.0)
    with pytest.raises(ConnectionViolation, match="does not fit"):
        dialer.receive(wire.encode_frame(wire.PROOF, b"\0" * 32), 0.0)


def test_nobody_gets_a_proof_by_asking() -> None:
    acceptor = make_session("a", dialer=False)
    dialer = make_session("d", dialer=True)
    acceptor.receive(take_output(dialer), 0.0)
    assert take_output(acceptor)[4] == wire.HELLO


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"magic": "http"}, "malformed"),
        ({"lowest": 7, "highest": 9}, "version"),
        ({"lowest": -3, "highest": 0}, "version"),
        ({"method": "tls"}, "method"),
        ({"node": "a"}, "name"),
        ({"node": ""}, "name"),
        ({"node": "x" * 129}, "name"),
        ({"node": "x/y"}, "name"),
        ({"nonce": b"short"}, "malformed"),
        ({"window": 0}, "malformed"),
        ({"frame": -1}, "malformed"),
    ],
)
def test_a_hello_that_makes_no_sense_is_refused(changes: dict[str, Any], code: str) -> None:
    """SEMANTICS 15.10, 15.11"""
    dialer = make_session("d", dialer=True, **changes)
    with pytest.raises(ConnectionViolation) as refused:
        make_session("a", dialer=False).receive(take_output(dialer), 0.0)
    assert refused.value.code == code


def test_a_later_version_may_say_more() -> None:
    hello_frame = wire.encode_frame(
        wire.HELLO, msgspec.msgpack.encode([*msgspec.structs.astuple(make_hello("d", highest=5)), "more", 7])
    )
    acceptor = make_session("a", dialer=False)
    acceptor.receive(hello_frame, 0.0)
    assert acceptor.unverified_peer is not None
    assert acceptor.unverified_peer.node == "d"


def test_nothing_but_the_handshake_is_accepted_before_it_is_done() -> None:
    """SEMANTICS 15.10"""
    for early in (
        make_tell_frame(),
        wire.encode_credit(5),
        wire.PING_FRAME,
        wire.encode_watch(wire.WATCH, 1, b"p"),
        wire.encode_reply(0, 1, b""),
    ):
        with pytest.raises(ConnectionViolation, match="expected a hello"):
            make_session("a", dialer=False).receive(early, 0.0)


def test_a_handshake_has_a_deadline_however_slowly_it_drips() -> None:
    """SEMANTICS 15.15"""
    acceptor = make_session("a", dialer=False)
    hello_frame = take_output(make_session("d", dialer=True))
    for second in range(5):
        acceptor.receive(hello_frame[second : second + 1], float(second))
        assert acceptor.tick(float(second)) == 5.0 - second
    with pytest.raises(ConnectionViolation, match="the handshake's end within 5 s"):
        acceptor.tick(5.0)


def test_a_silent_peer_is_lost_and_an_idle_one_speaks() -> None:
    """SEMANTICS 15.16"""
    dialer, acceptor = open_session_pair()
    now = 0.0
    while now < 60.0:
        now = round(now + min(dialer.tick(now), acceptor.tick(now)), 6)
        for sender, receiver in ((dialer, acceptor), (acceptor, dialer)):
            receiver.receive(take_output(sender), now) if sender.output else None
    last = now
    while now < last + 7.9:
        now += min(dialer.tick(now), 0.1)
    with pytest.raises(ConnectionViolation, match="expected a sign of life within 8 s"):
        dialer.tick(last + 8.0)


# Fuzzing: any input gives events or a violation, and buffered data stays bounded.


def feed_in_random_chunks(machine: ProtocolSession, data: bytes, source: random.Random) -> None:
    limit = max(LIMITS.frame_bytes, HANDSHAKE_FRAME_BYTES) + 4
    while data:
        cut = source.randint(1, max(1, len(data)))
        try:
            events = machine.receive(data[:cut], 0.0)
        except ConnectionViolation:
            return
        for event in events:
            assert event[0] in (OPENED, *range(wire.HELLO, wire.LEAVE_SEEN + 1))
        assert machine.buffered_bytes <= limit
        assert machine.owed <= LIMITS.window_bytes + limit
        assert sum(map(len, machine.output)) < 10_000
        machine.output.clear()
        data = data[cut:]


def random_bytes(source: random.Random) -> bytes:
    return source.randbytes(source.randint(1, 300))


def random_frames(source: random.Random) -> bytes:
    payload = source.randbytes(source.randint(0, 60))
    return b"".join(wire.encode_frame(source.randint(0, 14), payload) for _ in range(source.randint(1, 6)))


def corrupted_frames(source: random.Random) -> bytes:
    """Valid frames with a few bytes changed, removed or inserted."""
    data = bytearray()
    for _ in range(source.randint(1, 5)):
        data += source.choice(FRAME_GENERATORS)(source)
    for _ in range(source.randint(1, 4)):
        position = source.randrange(len(data))
        match source.randrange(3):
            case 0:
                data[position] = source.randrange(256)
            case 1:
                del data[position : position + source.randint(1, 5)]
            case 2:
                data[position:position] = source.randbytes(source.randint(1, 5))
        if not data:
            break
    return bytes(data)


FRAME_GENERATORS: list[Callable[[random.Random], bytes]] = [
    lambda source: wire.encode_tell(
        source.random() < 0.5, source.randbytes(4), source.randbytes(9), b"", source.randbytes(source.randint(0, 200))
    ),
    lambda source: wire.encode_ask(
        False, source.randbytes(4), source.randbytes(9), source.randbytes(3), b"b", source.getrandbits(64), 5.0
    ),
    lambda source: wire.encode_reply(source.randrange(256), source.getrandbits(64), source.randbytes(20)),
    lambda source: wire.encode_credit(source.getrandbits(32)),
    lambda source: wire.encode_watch(
        source.choice((wire.WATCH, wire.UNWATCH, wire.DOWN)), source.getrandbits(64), source.randbytes(8)
    ),
    lambda source: wire.PING_FRAME,
    lambda source: wire.encode_frame(wire.GOODBYE, source.randbytes(12)),
    lambda source: take_output(make_session("d", dialer=True)),
    lambda source: wire.encode_frame(wire.PROOF, source.randbytes(32)),
]
FUZZ_CASES = 100_000
BLOCK = 2_000


def fuzz(first: int, count: int) -> None:
    for seed in range(first, first + count):
        source = random.Random(seed)
        generate = source.choice((random_bytes, random_frames, corrupted_frames))
        machine = make_session("a", dialer=False) if source.random() < 0.3 else open_session_pair()[1]
        feed_in_random_chunks(machine, generate(source), source)


def test_no_bytes_do_harm_to_the_machine() -> None:
    """SEMANTICS 15.15"""
    fuzz(0, 500)


@pytest.mark.nightly
@pytest.mark.slow
def test_no_bytes_of_a_hundred_thousand_cases_do_harm_to_the_machine() -> None:
    """SEMANTICS 15.15"""
    fuzz(500, FUZZ_CASES)
