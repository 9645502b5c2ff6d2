"""``make bench-actors``: compares the actor library with others."""

from bench.actors.run import main

if __name__ == "__main__":
    raise SystemExit(main())
