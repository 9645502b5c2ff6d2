"""Builds the image of sandboxes: one static program of about 170 bytes that sleeps for ever. Pure.

First it ignores SIGCHLD, so that the kernel removes ended processes whose parent it becomes: it is process 1 of pods
with ``shareProcessNamespace``. Then it loops around one system call: ``pause`` on x86-64, ``ppoll`` without a timeout
on arm64.
"""

import io
import struct
import tarfile

PAUSE_IMAGE = "podium.dev/pause:2"
LOAD_ADDRESS = 0x400000
HEADER_BYTES = 64
PROGRAM_HEADER_BYTES = 56

X86_64 = bytes.fromhex("31c0 50 50 50 6a01 b00d 6a115f 4889e6 31d2 6a08415a 0f05 b822000000 0f05 ebf7")
"""The x86-64 machine code: it calls ``rt_sigaction(SIGCHLD, {SIG_IGN}, NULL, 8)``, then ``pause()`` in a loop."""
AARCH64 = struct.pack(
    "<17I",
    *(0xD10083FF, 0xD2800024, 0xA9007FE4, 0xA9017FFF),  # Push a ``struct sigaction``: SIG_IGN and three zeros.
    *(0xD2800220, 0x910003E1, 0xD2800002, 0xD2800103, 0xD28010C8, 0xD4000001),  # Call rt_sigaction for SIGCHLD.
    *(0xD2800000, 0xD2800001, 0xD2800002, 0xD2800003, 0xD2800928, 0xD4000001, 0x17FFFFFA),  # Call ppoll in a loop.
)

MACHINES = {"amd64": (62, X86_64), "arm64": (183, AARCH64)}
"""ELF machine number and machine code by Docker's name of the architecture."""


def build_pause_executable(architecture: str, prologue: bytes = b"") -> bytes:
    """A static ELF executable that begins with ``prologue``. Raises ``ValueError`` for an unknown architecture."""
    if architecture not in MACHINES:
        raise ValueError(f"expected one of {', '.join(MACHINES)}, found {architecture}")
    machine, code = MACHINES[architecture]
    code = prologue + code
    start = HEADER_BYTES + PROGRAM_HEADER_BYTES
    size = start + len(code)
    ident = b"\x7fELF" + bytes((2, 1, 1)) + bytes(9)
    header = ident + struct.pack(
        "<HHIQQQIHHHHHH",
        2,
        machine,
        1,
        LOAD_ADDRESS + start,
        HEADER_BYTES,
        0,
        0,
        HEADER_BYTES,
        PROGRAM_HEADER_BYTES,
        1,
        0,
        0,
        0,
    )
    load = struct.pack("<IIQQQQQQ", 1, 5, 0, LOAD_ADDRESS, LOAD_ADDRESS, size, size, 0x1000)
    return header + load + code


def build_pause_archive(architecture: str, prologue: bytes = b"") -> bytes:
    """A tar archive of a root file system that contains only ``/pause``."""
    content = build_pause_executable(architecture, prologue)
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        entry = tarfile.TarInfo("pause")
        entry.size, entry.mode = len(content), 0o755
        tar.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()
