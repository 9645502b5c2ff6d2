"""One pod reports all that it sees of its environment, and each setup is compared with a real kubelet.

``report.sh`` is the program of the pod, ``recording.txt`` its output on the kubelet, and ``comparison`` lists the
differences that remain. ``tests/e2e/test_setups.py`` runs the pod.
"""
