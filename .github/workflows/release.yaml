name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: make wheels
      - run: sh tools/check_wheels.sh dist "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v6
        with:
          name: wheels
          path: dist/*.whl
          if-no-files-found: error

  github:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: wheels
          path: dist
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/*.whl --verify-tag --title "Podium ${GITHUB_REF_NAME#v}" \
            --notes "The [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md) has the highlights and the upgrade steps."

  # CONTRIBUTING.md says what the repository's owner must set up for this job.
  pypi:
    if: ${{ vars.PUBLISH_TO_PYPI == 'true' }}
    needs: github
    strategy:
      fail-fast: false
      matrix:
        distribution: [podium, podium_actors]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi-${{ matrix.distribution }}
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: wheels
          path: wheels
      - run: mkdir dist && mv wheels/${{ matrix.distribution }}-*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
