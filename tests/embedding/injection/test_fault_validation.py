"""A fault with an argument that makes no sense is refused."""

import math

import pytest


@pytest.mark.parametrize(
    ("method", "arguments", "options", "says"),
    [
        ("drop", [7], {}, "share: expected 0 to 1, found 7"),
        ("drop", [-1], {}, "share: expected 0 to 1, found -1"),
        ("delay", [math.nan], {}, "seconds: expected 0 or more, found nan"),
        ("outage", [-1], {}, "seconds: expected 0 or more, found -1"),
        ("refuse", [200], {}, "code: expected an HTTP error from 400 to 599, found 200"),
        ("refuse", [429], {"times": -1}, "times: expected 0 or more"),
        ("refuse", [429], {"verb": "patch,craete"}, "verb: expected one or more of get,list.*found 'craete'"),
        ("clock_skew", ["node-1", math.inf], {}, "seconds: expected a number"),
    ],
)
async def test_the_argument_is_named(cluster, method, arguments, options, says):
    with pytest.raises(ValueError, match=says):
        await getattr(cluster.faults, method)(*arguments, **options)
    assert not cluster.faults.history
