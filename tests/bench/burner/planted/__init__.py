"""Operators of Greetings that make one needless write and cause one conflict for each object."""
