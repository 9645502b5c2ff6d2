import subprocess
import sys

PROGRAM = """
import resource
from orchestrator.daemon.process import tune_process
resource.setrlimit(resource.RLIMIT_NOFILE, (256, 2048))
tune_process()
print(resource.getrlimit(resource.RLIMIT_NOFILE)[0])
"""


def test_a_daemon_may_open_as_many_files_as_its_user() -> None:
    assert subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True).stdout == "2048\n"
