"""Builds deeply nested values."""


def nest(depth):
    value = {}
    for _ in range(depth - 1):
        value = {"a": value}
    return value
