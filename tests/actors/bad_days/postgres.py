"""Bad days of PostgreSQL. Needs root, to give each server a small disk of its own.

The systems use a role that owns only its schema, and the server has ``synchronous_commit = off``. The seed selects
PgBouncer or one of the forms of URL.
"""

import asyncio
import ctypes
import os
import shutil
import signal
import subprocess
from contextlib import suppress

import asyncpg

from orchestrator.cluster.host.ports import find_free_ports
from tests.actors.bad_days.day import OUTAGE_SECONDS, SETUP_SECONDS, run_day, wait_until
from tests.actors.bad_days.relay import Relay
from tests.actors.durable.postgres import USER, find_binary

URLS = {
    "PgBouncer": "postgresql://shop@127.0.0.1:{0}/postgres",
    "one address": "postgres://shop@127.0.0.1:{0}/postgres",
    "two hosts": "postgresql://shop@127.0.0.1:{0},127.0.0.1:{1}/postgres",
    "two hosts with options": "postgresql://shop@127.0.0.1:{0},127.0.0.1:{1}/postgres"
    "?target_session_attrs=primary&connect_timeout=1",
    "hosts in the query": "postgresql:///postgres?user=shop&host=127.0.0.1,127.0.0.1&port={0},{1}",
}
SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 8MB
synchronous_commit = off
wal_writer_delay = 2s
wal_keep_size = 16MB
"""
POOLER = """
[databases]
postgres = host=127.0.0.1 port={server} user=shop
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_login_retry = 1
log_connections = 0
log_disconnections = 0
"""
CLONE_NEWNS = 0x20000


def prepare_process():
    """Keep the mounts to this process, so that they end with it."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0, "this simulation needs root"
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


class Server:
    def __init__(self, day):
        self.day = day
        (self.port,) = find_free_ports(1)
        self.disk = day.folder / f"disk-{self.port}"
        self.data = self.disk / "data"
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", self.disk], check=True)
        day.stack.callback(subprocess.run, ["umount", "--lazy", self.disk], check=True)

    async def _start_program(self, program, *arguments):
        command = find_binary(program), "-D", self.data, *arguments
        return await self.day.start_process(*command, user=USER, cwd=self.disk)

    async def run(self, program, *arguments):
        assert await (await self._start_program(program, *arguments)).wait() == 0, f"{program} has failed"

    async def start(self):
        self.process = await self._start_program("postgres", "-p", self.port)
        self.day.stack.push_async_callback(self.stop)
        await self.wait_for("SELECT true")

    async def stop(self, how=signal.SIGQUIT):
        with suppress(ProcessLookupError):
            self.process.send_signal(how)
        await self.process.wait()

    async def query(self, sql):
        connection = await asyncpg.connect(f"postgresql://admin@127.0.0.1:{self.port}/postgres?sslmode=disable")
        try:
            return await connection.fetchval(sql)
        finally:
            await connection.close()

    async def wait_for(self, sql):
        async with asyncio.timeout(SETUP_SECONDS):
            while True:
                with suppress(OSError, asyncpg.PostgresError):
                    if await self.query(sql):
                        return
                await asyncio.sleep(0.2)

    async def wait_for_standbys(self, names):
        await self.query(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        await self.query("SELECT pg_reload_conf()")


class Database:
    """``relays`` are the addresses of the URL. ``address`` is the relay that leads to the primary."""

    async def set_up(self, day):
        self.day, self.form = day, list(URLS)[day.seed % len(URLS)]
        day.note(self.form)
        day.folder.chmod(0o755)
        primary = self.primary = Server(day)
        await primary.run("initdb", "--auth=trust", "--username=admin", "--no-sync", "--no-locale", "--wal-segsize=1")
        with (primary.data / "postgresql.conf").open("a") as file:
            file.write(SETTINGS)
        await primary.start()
        await primary.query("CREATE ROLE shop LOGIN")
        await primary.query("CREATE SCHEMA actors AUTHORIZATION shop")
        self.address = await Relay(primary.port).start(day.stack)
        self.relays = [self.address, await Relay(None).start(day.stack)]
        if self.form == "PgBouncer":
            self.relays[0] = await Relay(await self._start_pooler()).start(day.stack)
        events = [self.outage, self.silence, self.failover, self.freeze, self.full_disk]
        return [URLS[self.form].format(*(relay.port for relay in self.relays))], events

    async def _start_pooler(self):
        assert shutil.which("pgbouncer"), "PgBouncer is not installed"
        (port,), settings = find_free_ports(1), self.day.folder / "pooler.ini"
        settings.write_text(POOLER.format(server=self.address.port, port=port))
        await self.day.start_process("pgbouncer", settings, user=USER, log="pooler.log")
        return port

    async def outage(self):
        await self.primary.stop(self.day.random.choice([signal.SIGINT, signal.SIGQUIT]))  # in order, or like a crash
        await asyncio.sleep(OUTAGE_SECONDS)
        await self.primary.start()

    async def silence(self):
        for relay in self.relays:
            relay.silence()

    async def failover(self):
        """A synchronous standby takes over. The old address refuses connections, is silent, or has a stale standby."""
        old, new = self.primary, Server(self.day)
        await new.run("pg_basebackup", "-R", "-h127.0.0.1", f"-p{old.port}", "-Uadmin", "--checkpoint=fast", "-N")
        await new.start()
        await old.wait_for_standbys("*")
        await old.wait_for("SELECT true FROM pg_stat_replication WHERE sync_state = 'sync' AND state = 'streaming'")
        flushed = await old.query("SELECT pg_current_wal_flush_lsn()::text")
        await new.wait_for(f"SELECT pg_last_wal_receive_lsn() >= '{flushed}'")
        fate = self.day.random.choice(["refuses", "is silent", "is a standby"]) if "hosts" in self.form else "moves"
        self.day.note(f"the old address {fate}")
        if fate == "is silent":
            self.address.silence()
            self.address.target = None
        await old.stop()
        if fate == "is a standby":
            (old.data / "standby.signal").touch()
            await old.start()
        if fate != "moves":
            self.address = self.relays[self.address is self.relays[0]]
            self.address.cut(lambda _: True)
            self.address.cut(lambda _: False)
        self.primary, self.address.target = new, new.port
        await new.query("SELECT pg_promote()")

    async def freeze(self):
        day, name = self.day, self.day.random.choice("abc")
        day.done.discard("frozen")
        async with asyncio.timeout(SETUP_SECONDS):
            await day.call(name, "freeze_in_transaction", day.random.randint(1, 9), day.random.random() < 0.5)
            await wait_until(lambda: "frozen" in day.done)
        await day.check_while_frozen(name)

    async def full_disk(self):
        """If the log cannot be written, the server ends, and is started again when there is room."""
        server, log = self.primary, self.day.folder / "servers.log"
        errors = log.read_text().count("No space left")
        with (server.disk / "filler").open("wb") as filler:
            while room := shutil.disk_usage(server.disk).free:
                with suppress(OSError):
                    os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, room)
        await asyncio.sleep(OUTAGE_SECONDS)
        (server.disk / "filler").unlink()
        self.day.counts["disk errors"] += log.read_text().count("No space left") - errors
        while server.process.returncode is None:
            with suppress(OSError, asyncpg.PostgresError):
                return await server.query("SELECT true")
            await asyncio.sleep(0.2)
        return await server.start()


def run_seed(seed):
    return run_day(seed, Database().set_up)
