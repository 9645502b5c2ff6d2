"""Counts the untolerated taints of each distinct set of taints. Only the taints that a pod names are compared."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.constraints.taints import NO_EXECUTE, NO_SCHEDULE, PREFER_NO_SCHEDULE, Taint, Toleration

HARD, SOFT = 0, 1
ROWS_BY_EFFECT = {NO_SCHEDULE: HARD, NO_EXECUTE: HARD, PREFER_NO_SCHEDULE: SOFT}


class TaintIndex:
    def __init__(self) -> None:
        self.set_ids: dict[tuple[Taint, ...], int] = {(): 0}
        self._counts: NDArray[np.int64] = np.zeros((2, 1), np.int64)
        self._set_ids_by_taint: dict[Taint, list[int]] = {}
        self._taints: AnchorIndex[Taint] = AnchorIndex()
        """Each taint under its key and value, under its key, and under the empty key."""

    def intern_taints(self, taints: tuple[Taint, ...]) -> int:
        if taints not in self.set_ids:
            set_id = self.set_ids[taints] = len(self.set_ids)
            self._counts = np.hstack([self._counts, np.zeros((2, 1), np.int64)])
            for taint in taints:
                if taint.effect in ROWS_BY_EFFECT:
                    self._counts[ROWS_BY_EFFECT[taint.effect], set_id] += 1
                    self._set_ids_by_taint.setdefault(taint, []).append(set_id)
                    self._taints.add(taint, [(taint.key, taint.value), taint.key, ""])
        return self.set_ids[taints]

    def count_untolerated(self, tolerations: Sequence[Toleration], row: int) -> NDArray[np.int64]:
        """The number of untolerated ``HARD`` or ``SOFT`` taints, by the id of their set."""
        tolerated: set[Taint] = set()
        for toleration in tolerations:
            names_value = toleration.key and toleration.operator == "Equal"
            anchor = (toleration.key, toleration.value) if names_value else toleration.key
            tolerated.update(filter(toleration.tolerates, self._taints.iter_items([anchor])))
        counts: NDArray[np.int64] = self._counts[row].copy()
        for taint in tolerated:
            if ROWS_BY_EFFECT[taint.effect] == row:
                np.subtract.at(counts, self._set_ids_by_taint[taint], 1)
        return counts
