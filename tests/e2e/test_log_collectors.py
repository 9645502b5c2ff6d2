"""Debian's rsyslog, in a pod that mounts /var/log, collects every line that the pods of its node write."""

import re
import shutil

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.workloads import build_pod

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

COLLECT = """cat > $PODIUM_ROOT/out/conf <<END
global(workDirectory="$PODIUM_ROOT/out" maxMessageSize="32k")
module(load="imfile" mode="polling" pollingInterval="1")
input(type="imfile" file="$PODIUM_ROOT/var/log/containers/*_writer-*.log" tag="pod")
template(name="raw" type="string" string="%rawmsg%\\\\n")
action(type="omfile" file="$PODIUM_ROOT/out/lines" template="raw")
END
exec /usr/sbin/rsyslogd -n -i NONE -f $PODIUM_ROOT/out/conf"""
WRITE = """count() { awk "BEGIN { for (n = $1; n < $2; n++) printf \\"%0200d\\\\n\\", n }"; }
trap 'count 120000 130000; printf last >&2; exit' TERM
for step in 0 1 2 3; do
  until [ -e $PODIUM_ROOT/out/$step ]; do sleep 0.1; done
  count $((step * 30000)) $((step * 30000 + 30000)); touch $PODIUM_ROOT/out/$step.done
done
while true; do sleep 0.1; done"""
CRI_LINE = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+) (stdout|stderr) [FP] (.*)")


def test_no_line_is_lost_to_rotation_a_killed_daemon_or_the_deletion_of_the_pod(space, daemon, tmp_path):
    if not shutil.which("rsyslogd"):
        skip_unavailable("no rsyslogd (Debian: rsyslog)")
    programs = {} if space.runtime == "process" else {"/usr": "/usr", "/lib": "/lib"}
    space.apply(build_pod("collector", COLLECT, {"/var/log": "/var/log", "/out": tmp_path, **programs}))
    space.apply(build_pod("writer", WRITE, {"/out": tmp_path}))
    space.ready("writer")
    output = tmp_path / "lines"

    def write_lines(step):
        (tmp_path / str(step)).touch()
        space.wait("the writer", (tmp_path / f"{step}.done").exists)

    def wait_for_lines(count):
        space.wait(f"{count} lines", lambda: output.read_bytes().count(b"\n") >= count)

    write_lines(0)
    wait_for_lines(30_000)
    daemon.kill()
    write_lines(1)
    daemon.up()
    wait_for_lines(60_000)
    for step in (2, 3):
        write_lines(step)
        wait_for_lines(30_000 * (step + 1))
    uid = space.json("get", "pod", "writer")["metadata"]["uid"]
    space("delete", "pod", "writer")
    wait_for_lines(130_001)

    lines = sorted(CRI_LINE.fullmatch(line).groups() for line in output.read_text().splitlines())
    assert lines == [("stderr", "last"), *(("stdout", f"{number:0200}") for number in range(130_000))]
    files = space.exec("collector", f"ls $PODIUM_ROOT/var/log/pods/{space.namespace}_writer_{uid}/writer")
    assert files.split() == ["0.log", "0.log.1"]
