import asyncio
import logging
import sys

from tests.census.rounds import find_leaks

if __name__ == "__main__":
    logging.basicConfig(level=logging.ERROR)
    leaks = asyncio.run(find_leaks())
    for name, sizes in leaks.items():
        print(f"{name} keeps growing: {sizes}")
    print(f"{len(leaks)} leaks")
    sys.exit(bool(leaks))
