"""The sockets of pods that share the machine's network, on the real kernel, with a neighbour on a private LAN."""

import asyncio
import errno
import os
import socket
import subprocess
import sys
from contextlib import contextmanager
from ipaddress import IPv4Network

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.isolation.syscalls import call_kernel
from orchestrator.kubelet.runtime.process.machine_servers import PodServerCheck
from orchestrator.kubelet.runtime.runtime import HostPort, LogOptions, RunState
from tests.kubelet.runtime.machine import BY_DEFAULT, LANDLOCK, NAMESPACES, NOTHING, UNMAPPED, needs_root
from tests.kubelet.runtime_conformance import OTHER_UID, UID, read_log, run_container, wait_for_state
from tests.support.forbid import build_prefix
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop, needs_root]
MACHINE, NEIGHBOUR, CLONE_NEWNET = "192.0.2.2", "192.0.2.1", 0x40000000
SERVE = """
import os, sys
from socket import *
protocol, host, port, *options = sys.argv[1:]
server = socket(AF_INET6 if ":" in host else AF_INET, SOCK_DGRAM if protocol == "udp" else SOCK_STREAM)
if options:
    server.setsockopt(IPPROTO_IPV6, IPV6_V6ONLY, 1)
if port != "none":
    server.bind((host, int(port)))
if protocol == "tcp":
    server.listen()
print(server.getsockname()[1], flush=True)
while protocol == "udp":
    server.sendto(os.environ["POD_IP"].encode(), server.recvfrom(99)[1])
while True:
    server.accept()[0].send(os.environ["POD_IP"].encode())
"""


@contextmanager
def enter_network(descriptor=None):
    """Move this thread, and the threads and processes that it starts, into a network namespace."""
    previous = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    call_kernel("unshare", CLONE_NEWNET) if descriptor is None else call_kernel("setns", descriptor, CLONE_NEWNET)
    try:
        yield
    finally:
        call_kernel("setns", previous, CLONE_NEWNET)
        os.close(previous)


@pytest.fixture
def lan():
    """Yields the network namespace of the neighbour."""
    with enter_network(), open("/proc/thread-self/ns/net") as neighbour, enter_network():
        path = f"/proc/{os.getpid()}/fd/{neighbour.fileno()}"
        links = f"link set lo up\nlink add eth0 type veth peer name eth0 netns {path}\n"
        subprocess.run(["ip", "-b", "-"], input=f"{links}link set eth0 up\naddr add {MACHINE}/24 dev eth0", text=True)
        with enter_network(neighbour.fileno()):
            commands = f"link set eth0 up\naddr add {NEIGHBOUR}/24 dev eth0"
            subprocess.run(["ip", "-b", "-"], input=commands, text=True, check=True)
        yield neighbour.fileno()


@pytest.fixture
def home(lan, home):
    return home


@pytest.fixture
def means():
    return NAMESPACES


def open_socket(protocol, timeout=10):
    sock = socket.socket(type=socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM)
    sock.settimeout(timeout)
    return sock


def fetch(protocol, host, port, timeout=10):
    with open_socket(protocol, timeout) as client:
        client.connect((host, port))
        client.send(b"?" * (protocol == "udp"))
        return client.recv(99).decode()


def reaches(lan, protocol, port):
    with enter_network(lan):
        try:
            return bool(fetch(protocol, MACHINE, port, 0.3))
        except OSError:
            return False


async def start_server(machine, *arguments, uid=UID, pod=None):
    """Returns the container, its address and the port."""
    command = ("/usr/bin/python3", "-c", SERVE, *arguments)
    await machine.start_pod(uid, pod=pod)
    container_id = await run_container(machine.kit, *command, name="server", uid=uid)
    log = await wait_until(lambda: read_log(machine.kit, container_id, LogOptions()), description="the port")
    return container_id, (await machine.kit.runtime.observe(uid)).sandbox.ip, int(log)


async def run_python(machine, container_id, program):
    command = ["/usr/bin/python3", "-c", f"from socket import *\n{program}"]
    return (await machine.kit.runtime.exec(container_id, command, 30)).output.decode().strip()


def forbid(machine, call):
    machine.network.wrap_command = lambda config, folder, command: [*build_prefix(call), *command]


@pytest.mark.parametrize("means", [NAMESPACES, LANDLOCK, NOTHING])
@pytest.mark.parametrize(("protocol", "host"), [("tcp", "0.0.0.0"), ("tcp", "::"), ("udp", "0.0.0.0"), ("udp", "::")])
async def test_two_pods_serve_one_port_on_their_own_addresses_only(machine, lan, protocol, host):
    servers = [await start_server(machine, protocol, host, "8080", uid=uid) for uid in (UID, OTHER_UID)]
    assert [fetch(protocol, ip, 8080) for _, ip, _ in servers] == [ip for _, ip, _ in servers]
    assert not reaches(lan, protocol, 8080)


@pytest.mark.parametrize("protocol", ["tcp", "udp"])
@pytest.mark.parametrize("host_network", [False, True])
async def test_the_host_network_or_a_host_port_on_all_addresses_serves_the_neighbour(
    machine, lan, protocol, host_network
):
    pod = {"host_network": True} if host_network else {"ports": (HostPort(8080, 8080, protocol.upper(), "0.0.0.0"),)}
    await start_server(machine, protocol, "0.0.0.0", "8080", pod=pod)
    assert reaches(lan, protocol, 8080)


@pytest.mark.parametrize(
    "arguments", [("tcp", "0.0.0.0", "0"), ("tcp", "::", "none"), ("tcp", MACHINE, "8080"), ("udp", MACHINE, "8080")]
)
async def test_a_server_that_cannot_be_moved_admits_only_this_machine(machine, lan, arguments):
    _, ip, port = await start_server(machine, *arguments)
    assert fetch(arguments[0], MACHINE, port) == ip
    assert not reaches(lan, arguments[0], port)


async def test_a_server_that_falls_back_from_a_taken_port_to_any_port_admits_only_this_machine(machine, lan):
    _, ip, _ = await start_server(machine, "tcp", "0.0.0.0", "8080")
    program = SERVE.replace("if options:", "try: server.bind(('', 8080))\nexcept OSError: pass\nif options:")
    container_id = await run_container(machine.kit, "/usr/bin/python3", "-c", program, "tcp", "", "0", name="second")
    port = int(await wait_until(lambda: read_log(machine.kit, container_id, LogOptions()), description="the port"))
    assert fetch("tcp", ip, port) == ip
    assert not reaches(lan, "tcp", port)


async def test_an_ipv6_only_server_runs_beside_its_ipv4_twin_in_two_pods(machine):
    for uid in (UID, OTHER_UID):
        container_id, ip, _ = await start_server(machine, "tcp", "::", "8080", "only", uid=uid)
        assert await run_python(machine, container_id, "print(create_server(('', 8080)).getsockname()[0])") == ip


@pytest.mark.parametrize("forbidden", ["", "pidfd_getfd"])
async def test_another_container_of_the_pod_reaches_the_server_at_the_address_of_the_pod(machine, forbidden):
    if forbidden:
        forbid(machine, forbidden)
    _, ip, _ = await start_server(machine, "tcp", "::", "8080")
    sidecar_id = await run_container(machine.kit, name="sidecar")
    assert await run_python(machine, sidecar_id, f"print(create_connection(('{ip}', 8080)).recv(99).decode())") == ip


async def test_localhost_is_that_of_the_machine(machine):
    container_id, _, _ = await start_server(machine, "tcp", "0.0.0.0", "8080")
    with socket.create_server(("127.0.0.1", 9090)):
        program = "print(create_connection(('127.0.0.1', 9090)).getpeername())"
        assert await run_python(machine, container_id, program) == "('127.0.0.1', 9090)"


async def test_a_command_is_kept_on_the_address_of_the_pod_and_sees_the_errors_of_the_kernel(machine):
    container_id, ip, _ = await start_server(machine, "tcp", "0.0.0.0", "8080")
    assert await run_python(machine, container_id, "print(create_server(('', 9090)).getsockname()[0])") == ip
    assert "Address already in use" in await run_python(machine, container_id, "create_server(('', 8080))")


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
async def test_a_server_on_localhost_takes_the_port_of_a_closed_server(machine, host):
    program = f"""
create_server(('', 8080)).close()
server = create_server(('{host}', 8080), family=AF_INET6 if ':' in '{host}' else AF_INET)
print(create_connection(('{host}', 8080)).getpeername()[0])"""
    assert await run_python(machine, await machine.start_pod(), program) == host


async def test_signals_do_not_change_the_result_of_a_connection(machine):
    program = """
import signal
signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
print({socket().connect_ex(('127.0.0.1', 9)) for _ in range(3000)}); signal.setitimer(signal.ITIMER_REAL, 0)"""
    assert await run_python(machine, await machine.start_pod(pod=BY_DEFAULT), program) == f"{{{errno.ECONNREFUSED}}}"


@pytest.mark.parametrize("call", ["tcp", "udp", "sendto"])
async def test_a_client_that_binds_its_socket_to_any_port_reaches_the_neighbour(machine, lan, call):
    with enter_network(lan):
        server = open_socket("tcp" if call == "tcp" else "udp")
    program = f"""
import select
s, epoll, peer = socket(type=SOCK_STREAM if '{call}' == 'tcp' else SOCK_DGRAM), select.epoll(), ('{NEIGHBOUR}', 53)
s.bind(('', 0)); epoll.register(s, select.EPOLLIN)
s.sendto(b'?', peer) if '{call}' == 'sendto' else (s.connect(peer), s.send(b'?'))
print(len(epoll.poll(9)), s.recv(99).decode()); epoll.unregister(s)"""

    def answer():
        if call != "tcp":
            return server.sendto(b"hello", server.recvfrom(9)[1])
        with server.accept()[0] as connection:
            return connection.recv(9), connection.send(b"hello")

    with server:
        server.bind((NEIGHBOUR, 53))
        if call == "tcp":
            server.listen()
        client = run_python(machine, await machine.start_pod(pod=BY_DEFAULT), program)
        assert (await asyncio.gather(client, asyncio.to_thread(answer)))[0] == "1 hello"


@contextmanager
def run_server_of_machine(protocol, host):
    command = ["/usr/bin/python3", "-c", SERVE, protocol, host, "8080"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env={"POD_IP": "machine"}) as server:
        server.stdout.readline()
        try:
            yield
        finally:
            server.kill()


@pytest.mark.parametrize(("protocol", "host"), [("tcp", "127.0.0.1"), ("tcp", "::"), ("udp", "0.0.0.0")])
async def test_a_container_waits_while_another_program_has_a_declared_port(machine, protocol, host):
    with run_server_of_machine(protocol, host), pytest.raises(RuntimeFailure, match=r"port 8080 of .*pasta"):
        await machine.start_pod(pod={"declared_ports": ((protocol.upper(), 8080),)})
    await run_container(machine.kit)


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])
async def test_no_container_waits_for_the_port_of_another_pod_or_of_the_daemon(machine, host):
    await start_server(machine, "tcp", host, "8080", pod={"host_network": True})
    with socket.create_server((host, 8443)):
        container_id = await machine.start_pod(OTHER_UID, pod={"declared_ports": (("TCP", 8080), ("TCP", 8443))})
    assert await machine.run_script(container_id, "echo runs") == "runs\n"


@pytest.mark.parametrize(("protocol", "kind"), [("tcp", socket.SOCK_STREAM), ("udp", socket.SOCK_DGRAM)])
async def test_a_server_on_all_addresses_counts_only_for_the_pod_that_has_it(machine, protocol, kind):
    (machine.home / "nodes").mkdir()
    (machine.home / "nodes/node").symlink_to(machine.data_dir)
    servers = PodServerCheck(machine.home, IPv4Network("127.16.0.0/18"))
    await machine.start_pod(OTHER_UID)
    silent_ip = (await machine.kit.runtime.observe(OTHER_UID)).sandbox.ip
    with run_server_of_machine(protocol, "::"), pytest.raises(ConnectionRefusedError):
        await servers.check(silent_ip, 8080, kind)
    public = {"ports": (HostPort(8080, 8080, protocol.upper(), "0.0.0.0"),)}
    _, ip, _ = await start_server(machine, protocol, "0.0.0.0", "8080", pod=public)
    await servers.check(ip, 8080, kind)
    with pytest.raises(ConnectionRefusedError):
        await servers.check(silent_ip, 8080, kind)


@pytest.mark.parametrize(
    ("forbidden", "arguments"),
    [
        ("seccomp", ("tcp", "0.0.0.0", "8080")),
        ("seccomp", ("udp", "::", "8080")),
        ("pidfd_getfd", ("tcp", "0.0.0.0", "0")),
        ("pidfd_getfd", ("tcp", "::", "8080", "only")),
    ],
)
async def test_a_container_ends_if_its_server_cannot_be_kept(machine, forbidden, arguments):
    forbid(machine, forbidden)
    await machine.start_pod()
    container_id = await run_container(machine.kit, "/usr/bin/python3", "-c", SERVE, *arguments, name="server")
    assert "listen on $POD_IP" in (await wait_for_state(machine.kit, container_id, RunState.EXITED)).message


@pytest.mark.parametrize("means", [UNMAPPED])
async def test_root_without_the_right_to_trace_keeps_a_server_of_another_user_or_ends_it(machine):
    machine.network.wrap_command = lambda config, folder, command: ["setpriv", "--bounding-set=-sys_ptrace", *command]
    container_id = await machine.start_pod(user=1000)
    ip = (await machine.kit.runtime.observe(UID)).sandbox.ip
    program = "import ctypes; ctypes.CDLL(None).prctl(4, 0); print(create_server(('', 8080)).getsockname()[0])"
    assert await run_python(machine, container_id, program) == ip
    container_id = await run_container(machine.kit, name="root")
    await run_python(machine, container_id, "import os; os.setuid(1000); create_server(('', 8080)).accept()")
    assert "listen on $POD_IP" in (await wait_for_state(machine.kit, container_id, RunState.EXITED)).message


def test_root_without_the_right_to_trace_finds_a_server_that_has_given_up_root():
    program = """
import os, socket, subprocess
from orchestrator.kubelet.runtime.process.interception.exposure import find_listener
own, foreign = (socket.create_server(("127.0.0.1", 0)) for _ in range(2))
ports = [server.getsockname()[1] for server in (own, foreign)]
with subprocess.Popen("cat", stdin=subprocess.PIPE, user=1000, pass_fds=[own.fileno()]) as pod:
    own.close()
    print(*(find_listener(pod.pid, bytes((127, 1, 1, 1)), port) is not None for port in ports))
"""
    command = ["setpriv", "--bounding-set=-sys_ptrace", sys.executable, "-c", program]
    assert subprocess.check_output(command, text=True) == "True False\n"


async def test_a_watched_container_is_not_ended_for_its_clients_or_the_servers_of_others(machine):
    forbid(machine, "seccomp")
    container_id = await machine.start_pod()
    program = f"""import os, time
own, client = create_server((os.environ['POD_IP'], 8080)), socket(type=SOCK_DGRAM)
client.sendto(b'?', ('{NEIGHBOUR}', 53)); time.sleep(0.3); print('alive')"""
    with socket.create_server(("", 9090)):
        assert await run_python(machine, container_id, program) == "alive"
