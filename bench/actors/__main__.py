"""``make bench-actors``: compares the actor library with others."""

from __future__ import annotations

from bench.actors.run import main

if __name__ == "__main__":
    raise SystemExit(main())
