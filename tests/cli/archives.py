"""Reads the archives that commands write."""

import tarfile


def read_archive(path):
    with tarfile.open(path) as tar:
        return {entry.name.removeprefix("podium-logs/"): tar.extractfile(entry).read() for entry in tar}
