"""Crashes of the interpreter, which no supervisor can catch."""

import signal
import subprocess
import sys

import pytest

from orchestrator.cli.main import main
from orchestrator.daemon.datadir import DaemonRecord, process_start_ticks, write_record

pytestmark = pytest.mark.slow

# The second thread decodes while the first one still examines the nested type. Nodes that adopt their pods do so.
FIRST_DECODING = """
import threading, msgspec

def examined():
    if threading.current_thread() is threading.main_thread():
        other = threading.Thread(target=decode)
        other.start()
        other.join()
    return int

class Inner(msgspec.Struct):
    number: "examined()"

class Outer(msgspec.Struct):
    inner: Inner

def decode():
    print(msgspec.json.decode(b'{"inner": {"number": 1}}', type=Outer).inner.number)

decode()
"""


def run_python(program: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60)


def test_two_threads_decode_a_type_for_the_first_time() -> None:
    result = run_python(FIRST_DECODING)
    assert (result.returncode, result.stdout.split()) == (0, ["1", "1"])


def test_a_crash_leaves_a_traceback() -> None:
    result = run_python(
        "import signal, orchestrator.daemon.process as p; p.tune_process(); signal.raise_signal(signal.SIGSEGV)"
    )
    assert result.returncode == -signal.SIGSEGV
    assert "Fatal Python error: Segmentation fault" in result.stderr


def test_down_says_that_the_daemon_died_before_it_had_stopped_its_pods(tmp_path, capsys) -> None:
    with subprocess.Popen(
        ["cat"], stdin=subprocess.PIPE, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)
    ) as dying:
        ticks = process_start_ticks(dying.pid)
        write_record(tmp_path, DaemonRecord(dying.pid, ticks, "https://x", 1, "process", "", "", 0.1))
        assert main(["down", "--data-dir", str(tmp_path)]) == 1
    assert "crashed or was killed while it stopped; pods of a killed daemon go on" in capsys.readouterr().err
