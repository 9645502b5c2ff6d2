"""Prefers nodes that already have the pod's images, weighted by their size and by how many nodes have them."""

import numpy as np

from orchestrator.scheduler.framework import MAX_SCORE, Nodes, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

MIB = 1024 * 1024
MIN_BYTES = 23 * MIB
"""Images of less than this total size on a node give no score."""
MAX_BYTES_PER_IMAGE = 1000 * MIB


class ImageLocality(Score):
    name = "ImageLocality"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return any(image in snapshot.images for image in shape.images)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        snapshot = nodes.snapshot
        present_bytes = np.zeros(snapshot.size, np.int64)
        for image in shape.images:
            sizes = snapshot.images.get(image)
            if sizes:
                spread = len(sizes) / snapshot.node_count
                weighted_sizes = np.fromiter(sizes.values(), np.int64) * spread
                present_bytes[np.fromiter(sizes, np.int64)] += weighted_sizes.astype(np.int64)
        max_bytes = MAX_BYTES_PER_IMAGE * len(shape.images)
        clamped = np.clip(nodes.cut(present_bytes), MIN_BYTES, max_bytes)
        score: Ints = MAX_SCORE * (clamped - MIN_BYTES) // (max_bytes - MIN_BYTES)
        return score
