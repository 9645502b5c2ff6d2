"""An ordinary user backs up and restores PostgreSQL, whose files belong to another user, as the guide describes."""

import os
import subprocess
import tarfile
from io import BytesIO
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.images.host_files import list_shared_libraries
from tests.cli.backup.left_out import list_unknown_entries
from tests.e2e.binaries import needs_program, skip_unavailable
from tests.e2e.daemon import CommandFailed
from tests.e2e.images import IMAGE
from tests.e2e.ordinary import UID
from tests.e2e.releases import RELEASES, extract_release
from tests.e2e.workloads import deployment, service
from tests.laptop.checks import NODE_PORT, build_server
from tests.laptop.machine import start_laptop

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
    pytest.mark.e2e,
    pytest.mark.nightly,
    needs_program("podman"),
    needs_program("dockerd"),
]

POSTGRES_ID = 999
START = """
[ -e /data/pg ] || initdb --auth trust --no-sync /data/pg
exec postgres -D /data/pg -k /tmp -c dynamic_shared_memory_type=mmap
"""
INSERT_FOREVER = """
while :; do psql -h /tmp -qc 'insert into numbers select from generate_series(1, 100)' -c checkpoint ||
  busybox sleep 1; done &
"""
LIST_FILES = "podium exec deployment/db -- busybox stat -c '%n %u:%g %a' /data /data/pg /data/pg/PG_VERSION"


def build_postgres_archive():
    """A root file system with the machine's PostgreSQL and busybox."""
    if not (servers := sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))):
        skip_unavailable("no PostgreSQL (Debian: postgresql)")
    folder, buffer = servers[-1].parent, BytesIO()
    programs = [folder / name for name in ("postgres", "initdb", "psql")]
    modules = [folder.parent / "lib" / name for name in ("plpgsql.so", "dict_snowball.so")]
    libraries = list_shared_libraries(map(str, programs))
    with tarfile.open(fileobj=buffer, mode="w", dereference=True) as archive:
        for path in (*programs, *modules, *libraries, f"/usr/share/postgresql/{folder.parent.name}"):
            archive.add(path)
        archive.add("/usr/share/zoneinfo/UTC")
        for name in ("sh", "busybox"):
            archive.add("/bin/busybox", f"bin/{name}")
        temporary, users = tarfile.TarInfo("tmp"), tarfile.TarInfo("etc/passwd")
        line = f"postgres:x:{POSTGRES_ID}:{POSTGRES_ID}::/tmp:/bin/sh\n".encode()
        temporary.type, temporary.mode, users.size = tarfile.DIRTYPE, 0o1777, len(line)
        archive.addfile(temporary)
        archive.addfile(users, BytesIO(line))
    return buffer.getvalue(), f"{folder}:/bin"


def deploy(laptop, image, script, user):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}}
    container = {
        "name": "db",
        "image": image,
        "command": ["sh", "-ec", script],
        "securityContext": {"runAsUser": user, "runAsGroup": user},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    laptop.apply(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim},
        deployment("db", container, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
    )


def query(laptop, statement):
    return laptop.wait(f"podium exec deployment/db -- psql -h /tmp -At -c '{statement}'").strip()


def run_as_root(laptop, arguments):
    environment = f"HOME=/run PYTHONPATH={laptop.user.environment['PYTHONPATH']}"
    command = f"{environment} {laptop.user.python} -B -m orchestrator.cli.main {arguments} --data-dir {laptop.data_dir}"
    return laptop.system.run(f"cd {laptop.user.home}; {command}")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("engine", ["docker", "podman"])
def test_a_database_has_every_row_after_each_kind_of_restore(engine):
    with start_laptop(engine) as laptop:
        archive, search_path = build_postgres_archive()
        (laptop.user.home / "postgres.tar").write_bytes(archive)
        laptop.run(f"{engine} import --change 'ENV PATH={search_path}' postgres.tar docker.io/library/postgres:local")
        laptop.run("podium up --detach")
        deploy(laptop, "postgres:local", START, POSTGRES_ID)
        query(laptop, "create table numbers as select generate_series(1, 1000) as n")
        files = laptop.run(LIST_FILES)
        assert f"/data/pg {POSTGRES_ID}:{POSTGRES_ID} 700" in files
        assert list_unknown_entries(laptop.data_dir) == []
        laptop.run("mkdir backups; podium down; podium backup create --volumes backups/")

        def check_and_damage():
            laptop.run("podium up --detach")
            assert query(laptop, "select count(*), sum(n) from numbers") == "1000|500500"
            assert laptop.run(LIST_FILES) == files
            query(laptop, "delete from numbers")
            laptop.run("podium down --grace-period 1")

        laptop.run("podium reset --yes; podium backup restore backups/*.tar.gz")
        check_and_damage()
        with pytest.raises(CommandFailed, match="--force moves the volumes"):
            laptop.run("podium backup restore --volumes-only backups/*.tar.gz")
        assert list_unknown_entries(laptop.data_dir) == []
        assert not list(laptop.data_dir.glob("*.part"))
        laptop.run("podium backup restore --force --volumes-only backups/*.tar.gz")
        check_and_damage()
        other_disk = f"/run/user/{UID}/claims"  # ``mv`` has to copy between the two file systems.
        laptop.run(f"mkdir {other_disk}; mv .podium/claims .podium/old; ln -s {other_disk} .podium/claims")
        laptop.system.run(f"rm -r {laptop.data_dir}/old")
        for _ in range(2):
            laptop.run("podium backup restore --force --volumes-only backups/*.tar.gz")
        check_and_damage()
        run_as_root(laptop, "backup restore --force backups/*.tar.gz")
        check_and_damage()
        laptop.run("podium reset --yes")
        assert not list(laptop.data_dir.iterdir())


@pytest.mark.timeout(900)
def test_a_reinstalled_database_gets_its_rows_back_while_another_application_answers_every_request():
    with start_laptop("podman") as laptop:
        archive, search_path = build_postgres_archive()
        (laptop.user.home / "postgres.tar").write_bytes(archive)
        laptop.run(f"podman import --change 'ENV PATH={search_path}' postgres.tar docker.io/library/postgres:local")
        laptop.run("podium up --detach")
        deploy(laptop, "postgres:local", START, POSTGRES_ID)
        ports = [{"port": 80, "targetPort": "http", "nodePort": NODE_PORT}]
        laptop.apply(deployment("web", build_server("web")), service("web", type="NodePort", ports=ports))
        query(laptop, "create table numbers as select generate_series(1, 1000) as n")
        request = f"busybox wget -qO- http://127.0.0.1:{NODE_PORT}"
        laptop.wait(request)
        laptop.run(f"(until [ -e done ]; do {request} || echo failed; sleep 0.1; done) >answers 2>&1 &")
        laptop.run("podium backup create --volumes backup.tar.gz; podium delete deployment/db pvc/data")
        deploy(laptop, "postgres:local", START, POSTGRES_ID)
        assert query(laptop, "select count(*) from pg_tables where tablename = $$numbers$$") == "0"
        assert "default/data" in laptop.run("podium backup restore backup.tar.gz --claim data")
        assert query(laptop, "select count(*), sum(n) from numbers") == "1000|500500"
        answers = laptop.run("touch done; cat answers").splitlines()
        print(f"{len(answers)} requests")
        assert set(answers) == {"web"}
        assert list_unknown_entries(laptop.data_dir) == []


@pytest.mark.timeout(600)
@pytest.mark.parametrize("engine", ["docker", "podman"])
def test_a_database_recovers_from_a_backup_that_was_made_while_it_wrote(engine):
    with start_laptop(engine) as laptop:
        archive, search_path = build_postgres_archive()
        (laptop.user.home / "postgres.tar").write_bytes(archive)
        laptop.run(f"{engine} import --change 'ENV PATH={search_path}' postgres.tar docker.io/library/postgres:local")
        laptop.run("podium up --detach")
        deploy(laptop, "postgres:local", INSERT_FOREVER + START, POSTGRES_ID)
        query(laptop, "create table numbers (n serial primary key)")
        query(laptop, "select 1 / count(*) from numbers")
        assert "pausing the pod default/db-" in laptop.run("podium backup create --volumes backup.tar.gz 2>&1")
        laptop.run("podium backup restore backup.tar.gz --claim data")
        assert query(laptop, "select count(*) = count(distinct n) and count(*) % 100 = 0 from numbers") == "t"
        laptop.run("podium down --grace-period 1")


@pytest.mark.timeout(600)
@pytest.mark.parametrize("engine", ["docker", "podman"])
def test_a_backup_removes_the_container_of_a_killed_backup(engine):
    with start_laptop(engine) as laptop:
        laptop.run("podium up --detach")
        deploy(laptop, IMAGE, "head -c 20000000 /dev/urandom >/data/big; touch /data/done; sleep 9999", 70)
        laptop.wait("podium exec deployment/db -- ls /data/done")
        list_containers = f"{engine} ps --all --quiet | sort"
        before = laptop.run(list_containers)
        laptop.run(f"""
            mkdir backups
            {laptop.user.python} -m orchestrator.cli.main backup create --volumes backups/ &
            until [ -n "$(find backups -type f -size +1M)" ]; do kill -0 $!; sleep 0.01; done
            kill -KILL $!
        """)
        assert laptop.run(list_containers) != before
        laptop.wait("podium exec deployment/db -- ls /data/done")
        laptop.run("podium backup create --volumes backups/")
        assert laptop.run(list_containers) == before
        assert not list(laptop.data_dir.glob("*.part"))


@pytest.mark.timeout(600)
def test_an_archive_that_the_last_release_made_on_podman_restores_there():
    with start_laptop("podman") as laptop:
        environment, release = laptop.user.environment, laptop.user.home / "release"
        release.mkdir()
        extract_release(RELEASES[-1], release)
        subprocess.run([laptop.user.python, "-m", "compileall", "-q", release], check=True)
        laptop.user.environment = environment | {"PYTHONPATH": f"{release}:{environment['PYTHONPATH']}"}
        laptop.run("podium up --detach")
        deploy(laptop, IMAGE, "[ -e /data/pg ] || { mkdir /data/pg; echo 15 >/data/pg/PG_VERSION; }; sleep 9999", 70)
        files = laptop.wait(LIST_FILES)
        laptop.run("podium backup create --volumes old.tar.gz; podium down --grace-period 1; podium reset --yes")
        laptop.user.environment = environment
        laptop.run("podium backup restore old.tar.gz; podium up --detach")
        assert laptop.wait(LIST_FILES) == files
        laptop.run("podium down --grace-period 1; podium reset --yes")
