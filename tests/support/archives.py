"""Unpacks the archives that the repository keeps as test data."""

import tarfile


def extract_archive(path, folder):
    with tarfile.open(path) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # Debian 12 has Python 3.11.2, without it.
        archive.extractall(folder)
