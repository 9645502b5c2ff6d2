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
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.14"
      - run: make wheels
      - run: sh tools/check_wheels.sh dist "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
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
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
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
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: wheels
          path: wheels
      - run: mkdir dist && mv wheels/${{ matrix.distribution }}-*.whl dist
      - uses: pypa/gh-action-pypi-publish@ba38be9e461d3875417946c167d0b5f3d385a247 # v1.14.1

  # CONTRIBUTING.md says what the repository's owner must set up for this job.
  node-image:
    if: ${{ vars.PUBLISH_NODE_IMAGE == 'true' }}
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: wheels
          path: dist
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.14"
      - uses: helm/kind-action@ef37e7f390d99f746eb8b610417061a60e82a6cc # v1.14.0
        with:
          install_only: true
      - run: pip install dist/podium-*.whl
      - env:
          TOKEN: ${{ github.token }}
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - run: |
          for minor in $(python -c 'from orchestrator import version as v; print(*range(v.OLDEST_MINOR, v.NEWEST_MINOR + 1))'); do
            image="ghcr.io/${GITHUB_REPOSITORY,,}/node:v1.$minor-${GITHUB_REF_NAME#v}"
            podium node-image --kubernetes-version "1.$minor" --tag "$image"
            kind create cluster --image "$image"
            podium run web --image podium/web
            podium wait pod/web --for condition=Ready --timeout 3m
            kind delete cluster
            docker push "$image"
          done
