"""Executes the commands of ``build_diff_commands`` and ``build_replace_commands`` without a kernel."""

import re


class FakeKernel:
    """Executes commands as nft does, and refuses references to what does not exist."""

    def __init__(self) -> None:
        self.chains: dict[str, list[str]] = {}
        self.lookups: dict[str, dict[str, str]] = {}

    def load(self, commands: str) -> None:
        for line in commands.splitlines():
            verb, noun, _, _, *rest = line.split(" ", 4)
            text = rest[0] if rest else ""
            name, _, arguments = text.partition(" ")
            getattr(self, f"{verb}_{noun}")(name, arguments)
        for text in [rule for rules in self.chains.values() for rule in rules] + self._list_verdicts():
            assert set(re.findall(r"@(\S+)", text)) <= self.lookups.keys(), text
            assert set(re.findall(r"(?:jump|goto) ([^\s,]+)", text)) <= self.chains.keys(), text

    def _list_verdicts(self) -> list[str]:
        return [value for elements in self.lookups.values() for value in elements.values()]

    def add_table(self, name: str, arguments: str) -> None: ...

    def delete_table(self, name: str, arguments: str) -> None:
        self.chains, self.lookups = {}, {}

    def add_chain(self, name: str, arguments: str) -> None:
        assert name not in self.chains
        self.chains[name] = []

    def flush_chain(self, name: str, arguments: str) -> None:
        self.chains[name].clear()

    def delete_chain(self, name: str, arguments: str) -> None:
        used = self._list_verdicts() + [rule for rules in self.chains.values() for rule in rules]
        assert not self.chains.pop(name)
        assert not {f"jump {name}", f"goto {name}"} & set(used)

    def add_rule(self, name: str, arguments: str) -> None:
        self.chains[name].append(arguments)

    def add_set(self, name: str, arguments: str) -> None:
        assert name not in self.lookups
        self.lookups[name] = {}

    def flush_set(self, name: str, arguments: str) -> None:
        self.lookups[name].clear()

    def delete_set(self, name: str, arguments: str) -> None:
        del self.lookups[name]

    def add_element(self, name: str, arguments: str) -> None:
        for element in arguments.strip("{ }").split(", "):
            key, _, value = element.partition(" : ")
            assert key not in self.lookups[name]
            self.lookups[name][key] = value

    def delete_element(self, name: str, arguments: str) -> None:
        for element in arguments.strip("{ }").split(", "):
            del self.lookups[name][element]

    add_map, flush_map, delete_map = add_set, flush_set, delete_set
