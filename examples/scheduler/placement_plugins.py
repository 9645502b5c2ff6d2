"""Two scheduler plugins: a filter for licensed nodes, and a score that prefers quiet nodes.

``pip install ./examples/scheduler`` adds them to every profile. ``podium.yaml`` sets the score's argument and weight.
"""

from collections.abc import Sequence

import numpy as np

from podium.scheduler import MAX_SCORE, Block, Filter, Ints, Nodes, Scope, Score, Shape, Snapshot

LICENSE = "example.com/license"


class Licenses(Filter):
    """A pod with the label ``example.com/license: cad`` runs only on nodes with that label."""

    name = "Licenses"
    scope = Scope.STATIC  # the answer depends only on the Node object

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return LICENSE in shape.labels

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        wanted = shape.labels[LICENSE]
        missing = np.array([labels.get(LICENSE) != wanted for labels in nodes.labels()], np.bool_)
        return [Block(missing, f"node(s) had no {wanted} license", resolvable=False)]


class QuietNodes(Score):
    """Prefers nodes with a low noise label (0 to 100). A node without the label gets the lowest score."""

    name = "QuietNodes"
    weight = 2
    scope = Scope.STATIC

    def __init__(self, label: str = "example.com/noise") -> None:
        self.label = label

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        noise = [int(labels.get(self.label, MAX_SCORE)) for labels in nodes.labels()]
        return MAX_SCORE - np.clip(np.array(noise, np.int64), 0, MAX_SCORE)
