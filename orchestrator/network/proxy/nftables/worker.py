"""Executes the commands of a daemon with the library of ``nft``. Run as a script; it ends with its standard input.

The library applies a change in 1 ms, whereas the ``nft`` program takes 20 ms to start. The library needs its own
process, because it terminates a process that has more than 1,024 open files. Each message is a four-byte length and a
text. A request contains commands; the reply contains the error, or is empty on success. Commands after
``DRY_RUN`` are checked by the kernel, but have no effect.
"""

import ctypes
import os

LIBRARY_NAME = "libnftables.so.1"
HEADER_BYTES = 4
DRY_RUN = "# dry run\n"


def open_library() -> ctypes.CDLL:
    """Load libnftables. Raises ``OSError`` if it is not installed, as where ``nft`` was linked with it statically."""
    library = ctypes.CDLL(LIBRARY_NAME)
    pointer = ctypes.c_void_p
    library.nft_ctx_new.argtypes, library.nft_ctx_new.restype = [ctypes.c_uint32], pointer
    library.nft_ctx_free.argtypes = [pointer]
    library.nft_ctx_buffer_error.argtypes = library.nft_ctx_buffer_output.argtypes = [pointer]
    library.nft_ctx_get_error_buffer.argtypes = [pointer]
    library.nft_ctx_get_error_buffer.restype = ctypes.c_char_p
    library.nft_ctx_set_dry_run.argtypes = [pointer, ctypes.c_bool]
    library.nft_run_cmd_from_buffer.argtypes = [pointer, ctypes.c_char_p]
    return library


def execute_commands(library: ctypes.CDLL, commands: bytes) -> bytes:
    """Execute the commands as one transaction. Returns the first line of the error; empty on success."""
    context = library.nft_ctx_new(0)
    try:
        library.nft_ctx_buffer_error(context)
        library.nft_ctx_buffer_output(context)
        library.nft_ctx_set_dry_run(context, commands.startswith(DRY_RUN.encode()))
        if library.nft_run_cmd_from_buffer(context, commands) == 0:
            return b""
        text: bytes = library.nft_ctx_get_error_buffer(context)
        return text.partition(b"\n")[0] or b"no reason given"
    finally:
        library.nft_ctx_free(context)


def send_message(descriptor: int, text: bytes) -> None:
    unsent = memoryview(len(text).to_bytes(HEADER_BYTES, "big") + text)
    while unsent:
        unsent = unsent[os.write(descriptor, unsent) :]


def receive_message(descriptor: int) -> bytes | None:
    """Read one message. Returns None if the other side has closed the pipe."""
    size = _read_exactly(descriptor, HEADER_BYTES)
    return None if size is None else _read_exactly(descriptor, int.from_bytes(size, "big"))


def _read_exactly(descriptor: int, size: int) -> bytes | None:
    parts = []
    while size:
        part = os.read(descriptor, size)
        if not part:
            return None
        parts.append(part)
        size -= len(part)
    return b"".join(parts)


def main() -> None:
    library = open_library()
    while (commands := receive_message(0)) is not None:
        send_message(1, execute_commands(library, commands))


if __name__ == "__main__":
    main()
