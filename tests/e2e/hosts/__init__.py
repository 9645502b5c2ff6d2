"""Podium on ordinary hosts. ``table`` lists the hosts, and ``site`` builds a host with its network."""

import pytest

pytest.register_assert_rewrite("tests.e2e.hosts.site")
