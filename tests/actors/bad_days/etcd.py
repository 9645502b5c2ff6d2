"""Bad days of etcd: three members, and a learner that is the first endpoint.

The systems are a user with a password, who may use only their prefix and whose tokens expire within seconds.
"""

import asyncio
import base64
import signal
from contextlib import suppress

import aiohttp

from orchestrator.cluster.host.ports import find_free_ports
from tests.actors.bad_days.day import OUTAGE_SECONDS, SETUP_SECONDS, kill, run_day
from tests.actors.bad_days.relay import Relay
from tests.store.etcd import find_etcd_binary

OPTIONS = (
    *("--logger=zap", "--log-level=error", "--heartbeat-interval=200", "--pre-vote"),
    *("--strict-reconfig-check=false", "--bcrypt-cost=4", "--auth-token-ttl=3"),
)


class Member:
    """Clients reach it through the relay ``clients``, and other members through ``peers``."""

    async def prepare(self, day, name):
        self.day, self.name = day, name
        client_port, peer_port = find_free_ports(2)
        self.clients, self.peers = await Relay(client_port).start(day.stack), await Relay(peer_port).start(day.stack)
        self.url, self.peer_url = f"http://127.0.0.1:{client_port}", f"http://127.0.0.1:{self.peers.port}"
        return self

    async def start(self, members, state="new"):
        self.process = await self.day.start_process(
            *(find_etcd_binary(), *OPTIONS, f"--name={self.name}", f"--data-dir={self.day.folder / self.name}"),
            *(f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}"),
            f"--listen-peer-urls=http://127.0.0.1:{self.peers.target}",
            *(f"--initial-advertise-peer-urls={self.peer_url}", f"--initial-cluster-state={state}"),
            "--initial-cluster=" + ",".join(f"{member.name}={member.peer_url}" for member in members),
        )

    async def stop(self):
        kill(self.process)
        await self.process.wait()

    async def call(self, path, **body):
        """Repeat a call until it is done, also by an attempt whose response was lost."""
        async with asyncio.timeout(SETUP_SECONDS), aiohttp.ClientSession() as http:
            while True:
                with suppress(aiohttp.ClientError):
                    async with http.post(f"{self.url}/v3/{path}", json=body) as response:
                        if response.ok or "already" in await response.text():
                            return
                await asyncio.sleep(0.2)

    async def wait_until_serving(self):
        await self.call("auth/authenticate", name="root", password="root")


class Database:
    async def set_up(self, day):
        assert find_etcd_binary(), "etcd is not installed"
        self.day = day
        self.members = learner, *self.voters = [await Member().prepare(day, f"m{number}") for number in range(4)]
        for member in self.voters:
            await member.start(self.voters)
        call = self.voters[0].call
        await call("kv/range", key="AA==")
        await call("cluster/member/add", peerURLs=[learner.peer_url], isLearner=True)
        for member in self.voters:  # The learner asks any of them for the members.
            await member.call("kv/range", key="AA==")
        await learner.start(self.members, "existing")
        for user, password in (("root", "root"), ("shop", "p@ss/word")):
            await call("auth/user/add", name=user, password=password)
            await call("auth/role/add", name=user)
            await call("auth/user/grant", user=user, role=user)
        key, end = (base64.b64encode(key).decode() for key in (b"actors/", b"actors0"))
        await call("auth/role/grant", name="shop", perm={"permType": "READWRITE", "key": key, "range_end": end})
        await call("auth/enable")
        urls = [f"http://shop:p%40ss%2Fword@127.0.0.1:{member.clients.port}" for member in self.members]
        return urls, [self.outage, self.lost_quorum, self.lost_member, self.freeze]

    def _find_used_member(self):
        return max(self.voters, key=lambda member: member.clients.used_at)

    async def outage(self):
        for member in self.members:
            await member.stop()
        await asyncio.sleep(OUTAGE_SECONDS)
        for member in self.members:
            await member.start(self.members)
        for member in self.voters:
            await member.wait_until_serving()

    async def lost_quorum(self):
        """A member still answers its clients, but reaches no other member. A header names the sender of a request."""
        alone = self._find_used_member()
        for member in self.members:
            member.peers.cut(lambda head, member=member: member is alone or f"{alone.peer_url}\r".encode() in head)
        await asyncio.gather(self.day.check_during_event(), asyncio.sleep(OUTAGE_SECONDS))
        for member in self.members:
            member.peers.cut(lambda head: False)
        await alone.wait_until_serving()

    async def lost_member(self):
        member = self._find_used_member()
        member.clients.silence()
        await member.stop()
        await self.day.check_during_event()
        await member.start(self.members)
        await member.wait_until_serving()

    async def freeze(self):
        name = self.day.random.choice("abc")
        self.day.systems[name].send_signal(signal.SIGSTOP)
        await self.day.check_while_frozen(name)


def run_seed(seed):
    return run_day(seed, Database().set_up)
