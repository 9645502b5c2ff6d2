"""Three members with the links between them."""

import asyncio
import contextlib
import itertools
import os
import signal
from pathlib import Path

from tests.store.checks import Violation
from tests.store.members.gateway_client import PORT, GatewayClient, Json, NotServed, OutcomeUnknown
from tests.store.members.link import ProxyLink
from tests.store.members.process import MemberProcess
from tests.store.members.volume import LoopVolume

NUMBERS = (1, 2, 3)
PEER_PORT = 2380
LEADER_SECONDS = 15.0
ASK_SECONDS = 2.0


class MemberGroup:
    """Three member processes and their links. ``authority`` is the directory with the certificate authority of all
    members. With ``disks``, each member has its own volume."""

    def __init__(self, seed: int, folder: Path, authority: Path, *, disks: bool) -> None:
        folder.mkdir()
        self.folder = folder
        self._authority = authority
        self.links: list[ProxyLink] = []
        # Each run has its own loopback addresses, on which no other program uses a port.
        network = f"127.{1 + os.getpid() % 200}.{seed % 256}"
        self.hosts = {number: f"{network}.{number}" for number in NUMBERS}
        self.processes: dict[int, MemberProcess] = {}
        self.volumes: dict[int, LoopVolume] = {}
        self.stopped: set[int] = set()
        self._disks = disks

    async def open(self) -> None:
        peers = {number: (host, PEER_PORT) for number, host in self.hosts.items()}
        # Each member connects to those with lower numbers.
        self.links = [ProxyLink(dialer, other, peers[other]) for other, dialer in itertools.combinations(NUMBERS, 2)]
        for link in self.links:
            await link.open()
        for number in NUMBERS:
            addresses = peers | {link.target: ("127.0.0.1", link.port) for link in self.links if link.source == number}
            members = ",".join(f"{other}={host}:{port}" for other, (host, port) in addresses.items())
            data = self.folder / str(number)
            if self._disks:
                self.volumes[number] = LoopVolume(data)
            arguments = ["store", "serve", "--data-dir", str(data), "--listen", f"{self.hosts[number]}:{PORT}"]
            arguments += ["--member", str(number), "--members", members, "--authority", str(self._authority)]
            self.processes[number] = MemberProcess(arguments, self.folder / f"{number}.log")
            self.processes[number].start()

    def close(self) -> None:
        for volume in self.volumes.values():
            volume.thaw()
        for process in self.processes.values():
            process.kill()
        for link in self.links:
            link.close()
        for volume in self.volumes.values():
            volume.close()

    # Faults

    def kill(self, number: int) -> None:
        self.processes[number].kill()

    def stop(self, number: int) -> None:
        self.processes[number].send(signal.SIGSTOP)
        self.stopped.add(number)

    def resume(self, number: int) -> None:
        self.processes[number].send(signal.SIGCONT)
        self.stopped.discard(number)

    def links_of(self, number: int) -> list[ProxyLink]:
        return [link for link in self.links if number in (link.source, link.target)]

    def hold(self, number: int, *, outward: bool = True, inward: bool = True) -> None:
        """Hold back all data from and to the member."""
        for link in self.links_of(number):
            if link.source == number:
                link.hold(forth=outward, back=inward)
            else:
                link.hold(forth=inward, back=outward)

    def heal(self) -> None:
        """End all faults, and restart processes that have ended."""
        for link in self.links:
            link.heal()
        for number in list(self.stopped):
            self.resume(number)
        for volume in self.volumes.values():
            volume.thaw()
            volume.make_room()
        for process in self.processes.values():
            if not process.alive:
                process.start()

    # Requests

    async def ask(self, number: int, path: str, body: Json, seconds: float = ASK_SECONDS) -> Json | None:
        """The response of a member; None if the request failed."""
        gateway = GatewayClient(self.hosts[number])
        try:
            return await gateway.call(path, body, seconds)
        except OutcomeUnknown, NotServed:
            return None
        finally:
            gateway.close()

    async def leader(self) -> int:
        """The member that a majority regards as the leader."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LEADER_SECONDS):
                while True:
                    lists = [await self.ask(number, "cluster/member/list", {}) for number in NUMBERS]
                    leaders = [
                        int(member["ID"])
                        for response in lists
                        if response
                        for member in response["members"]
                        if "leader" in member
                    ]
                    for number in NUMBERS:
                        if leaders.count(number) * 2 > len(NUMBERS):
                            return number
                    await asyncio.sleep(0.05)
        raise Violation(f"no leader after {LEADER_SECONDS} s")
