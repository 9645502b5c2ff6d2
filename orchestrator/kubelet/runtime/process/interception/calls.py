"""A system call that waits for the shim's answer, and access to the memory and descriptors of its caller."""

import ctypes
import fcntl
import os
import struct

from orchestrator.kubelet.runtime.process.interception.filters import CALL_NUMBERS
from orchestrator.kubelet.runtime.process.isolation.syscalls import PR_SET_DUMPABLE, call_kernel, set_process_option

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import TypeVar

    Result = TypeVar("Result")

RECEIVE, SEND, IS_VALID, ADD_DESCRIPTOR = 0xC0502100, 0xC0182101, 0x40082102, 0x40182103
CONTINUE = 1
NOTIFICATION = struct.Struct("=QIIiIQ6Q")
MAX_PATH_BYTES = 4096
CALL_NAMES = {number: name for name, number in CALL_NUMBERS.items()}


class Call:
    """The next call on ``listener``. Methods raise ``OSError`` if the caller has ended or may not be inspected."""

    def __init__(self, listener: int) -> None:
        notification = bytearray(NOTIFICATION.size)
        fcntl.ioctl(listener, RECEIVE, notification)
        self._listener = listener
        self._id, self.thread, _, number, _, _, *arguments = NOTIFICATION.unpack(notification)
        self.name = CALL_NAMES[number]
        self.arguments: list[int] = arguments

    def get_integer(self, position: int) -> int:
        """An argument of the C type ``int``, whose register may have any upper half."""
        return ctypes.c_int(self.arguments[position]).value

    def answer(self, result: int | None) -> None:
        """End the call with a result or a negative error number. With None, the kernel carries out the call."""
        fields = (0, 0, CONTINUE) if result is None else (max(result, 0), min(result, 0), 0)
        fcntl.ioctl(self._listener, SEND, struct.pack("=QqiI", self._id, *fields))

    def read(self, pointer: int, size: int) -> bytes:
        memory = self._open_memory(os.O_RDONLY)
        try:
            return os.pread(memory, size, pointer)
        finally:
            os.close(memory)

    def read_path(self, position: int) -> str:
        return os.fsdecode(self.read(self.arguments[position], MAX_PATH_BYTES).partition(b"\0")[0])

    def write(self, pointer: int, data: bytes) -> None:
        memory = self._open_memory(os.O_WRONLY)
        try:
            os.pwrite(memory, data, pointer)
        finally:
            os.close(memory)

    def inspect(self, file: str, access: Callable[[str], Result]) -> Result:
        """Apply ``access`` to a file in the caller's directory of ``/proc``."""
        path = f"/proc/{self.thread}/{file}"
        try:
            return access(path)
        except PermissionError:
            if os.geteuid() != 0 or file == "status":
                raise
        try:  # Root in a container lacks CAP_SYS_PTRACE, but may act as the caller's user.
            for name, field in (("setfsgid", "Gid"), ("setfsuid", "Uid")):
                call_kernel(name, int(self.read_field("status", field)))
            return access(path)
        finally:
            call_kernel("setfsuid", 0)
            call_kernel("setfsgid", os.getegid())
            set_process_option(PR_SET_DUMPABLE, 1)  # The change has cleared this, and the shim inspects its forks.

    def _open_memory(self, flags: int) -> int:
        memory = self.inspect("mem", lambda path: os.open(path, flags))
        try:
            fcntl.ioctl(self._listener, IS_VALID, struct.pack("=Q", self._id))  # The pid may have been reused.
        except OSError:
            os.close(memory)
            raise
        return memory

    def read_fields(self, file: str) -> list[list[str]]:
        """The words of each line of a file in the caller's directory of ``/proc``."""
        with open(self.inspect(file, lambda path: os.open(path, os.O_RDONLY)), "rb") as lines:
            return [os.fsdecode(line).split() for line in lines]

    def read_field(self, file: str, name: str) -> str:
        return next(words[1] for words in self.read_fields(file) if words[:1] == [f"{name}:"])

    def borrow_descriptor(self, number: int) -> int | None:
        """A duplicate of a descriptor of the caller. None if that is forbidden, as in Docker's default profile."""
        try:
            process = call_kernel("pidfd_open", int(self.read_field("status", "Tgid")), 0)
            try:
                return call_kernel("pidfd_getfd", process, number, 0)
            finally:
                os.close(process)
        except OSError:
            return None

    def give_descriptor(self, descriptor: int, flags: int) -> int:
        """Give the caller a duplicate of ``descriptor``. Returns its number."""
        fields = (self._id, 0, descriptor, 0, flags & os.O_CLOEXEC)
        return call_kernel("ioctl", self._listener, ADD_DESCRIPTOR, struct.pack("=QIIII", *fields))


def try_call(name: str, *arguments: int | bytes | None) -> int:
    """Make a system call for a container, and return its result as ``Call.answer`` takes it."""
    try:
        return call_kernel(name, *arguments)
    except OSError as error:
        return -(error.errno or 0)
