"""The clock with which OpenSSL and other processes check certificates."""

import sqlite3
from contextlib import closing


def read_system_time() -> float:
    """Unix time in whole seconds, even while freezegun or time-machine replaces Python's clock.

    SQLite reads the clock of the operating system, as OpenSSL does.
    """
    with closing(sqlite3.connect(":memory:")) as database:
        return float(database.execute("SELECT strftime('%s', 'now')").fetchone()[0])
