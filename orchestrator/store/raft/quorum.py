"""Majorities of voters."""

from collections.abc import Collection, Mapping


def quorum_size(voters: Collection[int]) -> int:
    return len(voters) // 2 + 1


def quorum_value(voters: Collection[int], values: Mapping[int, int]) -> int:
    """The highest value that a majority of voters has reached. A voter without a value counts as 0."""
    ranked = sorted((values.get(voter, 0) for voter in voters), reverse=True)
    return ranked[quorum_size(voters) - 1]


def tally_votes(voters: Collection[int], votes: Mapping[int, bool]) -> bool | None:
    """Whether the candidate has won (True) or can no longer win (False). None while the vote is open."""
    granted = sum(1 for voter in voters if votes.get(voter) is True)
    refused = sum(1 for voter in voters if votes.get(voter) is False)
    if granted >= quorum_size(voters):
        return True
    return False if len(voters) - refused < quorum_size(voters) else None
