"""A pod that writes two volumes without rest, and the check of its backup."""

import tarfile

from tests.e2e.workloads import pod, shell

SCRIPT = """
cd "$PODIUM_ROOT/"; head -c 8000000 /dev/urandom | tee log/big >table/big
while :; do n=$((n + 1)); echo $n >>log/numbers; echo $n >>table/numbers; done
"""
COUNT = 'wc -l <"$PODIUM_ROOT/table/numbers"'


def start_writer(space, runtime, **fields):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}}
    names = ("log", "table")
    container = shell(
        runtime, SCRIPT, volumeMounts=[{"name": name, "mountPath": f"/{name}"} for name in names], **fields
    )
    space.apply(
        *({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": n}, "spec": spec} for n in names),
        pod("db", container, volumes=[{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]),
    )
    wait_for_writes(space, 0)


def wait_for_writes(space, count):
    space.wait("further writes", lambda: int(space.exec("db", COUNT)) > count)


def check_backup_of_running_writer(space, runtime):
    start_writer(space, runtime)
    space.daemon.podium("backup", "create", "--volumes", "--data-dir", str(space.daemon.data_dir))
    [archive] = space.daemon.data_dir.glob("backups/*.tar.gz")
    with tarfile.open(archive) as members:
        log, table = (len(members.extractfile(m).readlines()) for m in members if m.name.endswith("/numbers"))
    assert abs(log - table) <= 1
    wait_for_writes(space, int(space.exec("db", COUNT)))
    assert space.restarts("db") == 0
