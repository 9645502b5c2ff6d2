"""The measured libraries, with the packages and the Python version that each needs, and the cases."""

from dataclasses import dataclass
from pathlib import Path

PEERS = Path(__file__).parent / "peers"
LOCAL_CASES = ("tell", "tell_typed", "tell_small", "tell_encoded", "ask", "ask_typed", "spawn")
REMOTE_CASES = ("remote_tell", "remote_ask", "remote_ask_64")
FRESH_PROCESS_CASES = ("idle",)
"""Measured in a fresh process each, because memory that was freed earlier would be reused and not counted."""
SINGLE_RUN_CASES = ("million",)
CASES = LOCAL_CASES + REMOTE_CASES + FRESH_PROCESS_CASES + SINGLE_RUN_CASES
MEMORY_CASES = FRESH_PROCESS_CASES + SINGLE_RUN_CASES
"""Cases whose result is bytes per actor."""


@dataclass(frozen=True)
class Library:
    name: str
    script: str
    package: str = ""
    """Its name on PyPI, and those of further packages that it needs; empty for Podium."""
    loop: str = "asyncio"
    remark: str = ""


LIBRARIES = (
    Library("podium", "with_podium.py", remark="msgpack mailboxes, bounds, supervision"),
    Library("podium, uvloop", "with_podium.py", loop="uvloop", remark="msgpack mailboxes, bounds, supervision"),
    Library("async-pykka", "with_async_pykka.py", "async-pykka", remark="by reference, no supervision"),
    Library(
        "everything-is-an-actor",
        "with_everything.py",
        "everything-is-an-actor",
        remark="by reference, supervision",
    ),
    Library("lapinbeam", "with_lapinbeam.py", "lapinbeam", remark="by reference, unbounded"),
    Library("casty", "with_casty.py", "casty", remark="serialized, virtual actors, core in Rust"),
    Library("xoscar", "with_xoscar.py", "xoscar", remark="by reference in a process"),
    Library("xoscar, uvloop", "with_xoscar.py", "xoscar", loop="uvloop", remark="as above"),
    Library("pykka", "with_pykka.py", "pykka", remark="by reference, a thread for each actor"),
    Library("thespian", "with_thespian.py", "thespian", remark="by reference, synchronous"),
    Library("ray", "with_ray.py", "ray", remark="a process for each actor"),
    Library("erlang", "bench.erl", remark="processes, copied from heap to heap"),
)
