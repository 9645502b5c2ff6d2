"""The parsed placement constraints of pods and nodes, which the plugins evaluate.

| in reading order | |
|---|---|
| ``node_selector`` | node selectors and node affinity |
| ``taints`` | taints and tolerations |
| ``terms`` | inter-pod affinity terms and topology spread constraints |
| ``siblings`` | the pods that default spreading keeps apart |
| ``counters`` | the number of pods on each node that a term selects |
| ``label_index`` | finds the selectors that may match a pod, and the reverse |
"""
