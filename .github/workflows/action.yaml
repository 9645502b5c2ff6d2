name: Action

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      - uses: ./
        with:
          working-directory: examples/devloop
          run: |
            docker build -t hello .
            podium apply -f hello.yaml
            podium rollout status deploy/hello --timeout 2m

  explore:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.14"
      - run: pip install --constraint requirements-dev.lock kopf lightkube
      - uses: ./
        with:
          working-directory: examples/explore
          explore: --setup definition.yaml --step 1-create.yaml --patience 3 -- kopf run --all-namespaces --standalone corrected.py
