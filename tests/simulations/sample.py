"""A simulation for the tests of the driver. The seeds from 1000 on fail in different ways."""

import os
import signal
import sys

REQUIRED_EVENTS = ("zero",)


def run_seed(seed):
    match seed:
        case 1000:
            raise AssertionError("a write was lost")
        case 1001:
            sys.exit(0)
        case 1002:
            os._exit(0)
        case 1003:
            signal.pause()
    return {"sum": seed, "zero": int(seed == 0)}
