"""What the daemon learns from the process that loads its rules."""

import os
import signal
import threading

import pytest

from orchestrator.network.proxy.nftables import worker
from orchestrator.network.proxy.nftables.loader import NftWorkerClient


def test_messages_of_any_size_arrive_whole() -> None:
    reading, writing = os.pipe()
    text = b"add element inet t s { 10.0.0.1 }\n" * 10_000
    sender = threading.Thread(
        target=lambda: (worker.send_message(writing, text), worker.send_message(writing, b""), os.close(writing))
    )
    sender.start()
    assert [worker.receive_message(reading) for _ in range(3)] == [text, b"", None]
    sender.join()
    os.close(reading)


def test_an_ended_process_is_not_asked_again() -> None:
    loader = NftWorkerClient()
    loader.execute("list tables")
    process = loader._process
    assert process is not None
    process.kill()
    process.wait()
    assert [loader.execute("list tables") for _ in range(2)] == [None, None]
    assert loader._process is process
    for end in (process.stdin, process.stdout):
        assert end is not None
        end.close()


@pytest.mark.parametrize("lines", [1, 100_000], ids=["short", "longer than the pipe"])
def test_a_silent_process_is_killed(monkeypatch, lines) -> None:
    loader = NftWorkerClient()
    loader.execute("list tables")
    with loader._process as process:
        process.send_signal(signal.SIGSTOP)
        monkeypatch.setattr("orchestrator.network.proxy.nftables.loader.COMMAND_SECONDS", 0)
        assert loader.execute("list tables\n" * lines) is None
        assert process.wait() == -signal.SIGKILL
