"""The released import path of ``actors.jobs.job``."""

from actors.jobs.job import *  # noqa: F403
