"""A user's tests of a web application with PostgreSQL. ``test_embedded.py`` runs them."""

import os
from pathlib import Path
from urllib.request import urlopen

import pytest


@pytest.mark.cluster(runtime="docker")
@pytest.mark.parametrize("number", range(int(os.environ["SHOP_TESTS"])))
def test_the_page_shows_the_orders_of_its_own_database(cluster, number):
    cluster.apply("shop.yaml")
    cluster.wait("pod/db", timeout=240)
    cluster.exec(
        "pod/db", ["psql", "-h", "localhost"], input=f"create table orders as select {number}"
    ).check_returncode()
    cluster.wait("deployment/web", "Available", timeout=240)
    host, port = cluster.port_forward("service/web", 80)
    with urlopen(f"http://{host}:{port}/cgi-bin/orders", timeout=60) as response:
        assert int(response.read()) == number
    assert "ready to accept connections" in cluster.logs("pod/db")
    if "SHOP_HANGS" in os.environ:
        Path("hanging").touch()
        cluster.pause(600)
