"""Runs ``tokens.py`` for a simulated week, in which one request in twenty fails."""

import pytest

from podium import StatusError


def token(name, **spec):
    return {"apiVersion": "example.com/v1", "kind": "Token", "metadata": {"name": name}, "spec": spec}


@pytest.mark.cluster(nodes=0, clock="virtual")
def test_a_week_of_renewals(cluster, beside):
    cluster.apply("tokens.yaml")
    cluster.wait("crd/tokens.example.com", "Established")
    beside.kopf("tokens.py")
    with pytest.raises(StatusError, match="expected at most 48 hours, found 49"):
        cluster.apply(token("long", hours=49))
    cluster.faults.drop(0.05, "podium-admin")  # one request in twenty fails
    cluster.apply([token("daily"), token("slow", hours=48)])
    cluster.advance(days=3)
    cluster.delete("token/slow")
    cluster.wait("token/slow", "deleted", timeout=3600)
    cluster.advance(days=4)
    assert cluster.get("configmap/revoked").data == {"slow": "2"}
    assert cluster.get("token/daily").status.renewals == 8  # one every 22 hours
