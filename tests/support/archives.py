"""Unpacks the archives that the repository keeps as test data."""

import tarfile


def extract_archive(path, folder):
    with tarfile.open(path) as archive:
        archive.extractall(folder)
