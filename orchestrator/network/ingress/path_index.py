"""Finds the rules that may match a path, without a visit to every rule of the host. Pure."""


class PathIndex[Rule]:
    """Rules by their path, without its final slashes.

    A *literal* rule matches at most its path and the paths below. Other rules are candidates for every path.
    """

    def __init__(self) -> None:
        self._literal: dict[str, list[Rule]] = {}
        self._others: dict[str, list[Rule]] = {}
        self._max_length = 0
        """No literal path is longer, which bounds the work for a request with very many slashes."""

    def __bool__(self) -> bool:
        return bool(self._literal or self._others)

    def add(self, path: str, rule: Rule, *, is_literal: bool = True) -> None:
        (self._literal if is_literal else self._others).setdefault(path.rstrip("/"), []).append(rule)
        self._max_length = max(self._max_length, len(path))

    def remove(self, path: str, rule: Rule) -> None:
        """Remove a literal rule."""
        key = path.rstrip("/")
        self._literal[key].remove(rule)
        if not self._literal[key]:
            del self._literal[key]

    def copy_path(self, path: str, source: PathIndex[Rule]) -> None:
        """Replace the rules of one path with those in ``source``."""
        key = path.rstrip("/")
        for own, theirs in ((self._literal, source._literal), (self._others, source._others)):
            own.pop(key, None)
            if key in theirs:
                own[key] = theirs[key]
        self._max_length = max(self._max_length, source._max_length)

    def list_candidates(self, path: str) -> list[Rule]:
        candidates = [rule for rules in self._others.values() for rule in rules]
        prefix = path[: self._max_length + 1]
        while prefix:
            candidates += self._literal.get(prefix, ())
            prefix = prefix.rpartition("/")[0]
        return candidates + self._literal.get("", [])
