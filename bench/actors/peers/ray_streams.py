"""Prints the items per second of Ray's streaming generators: ``ray_streams.py RUNS SIZE,ITEMS,LIMIT...``."""

import logging
import sys
import time
from collections.abc import Iterator
from typing import Any

import ray


@ray.remote(num_cpus=0)
class Source:
    def produce(self, size: int, items: int) -> Iterator[bytes]:
        for _ in range(items):
            yield b"x" * size


def read_stream(source: Any, size: int, items: int, limit: int) -> float:
    started_at = time.monotonic()
    generator = source.produce.options(_generator_backpressure_num_objects=limit).remote(size, items)
    assert sum(len(ray.get(item)) for item in generator) == size * items
    return items / (time.monotonic() - started_at)


def main() -> None:
    ray.init(num_cpus=2, include_dashboard=False, logging_level=logging.ERROR, log_to_driver=False)
    source = Source.remote()
    read_stream(source, 16, 100, -1)
    print(ray.__version__)
    for case in sys.argv[2:]:
        print(*(read_stream(source, *map(int, case.split(","))) for _ in range(int(sys.argv[1]))))
    ray.shutdown()


if __name__ == "__main__":
    main()
