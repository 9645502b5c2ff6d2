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
      - uses: actions/checkout@v6
      - uses: ./
        with:
          working-directory: examples/devloop
          run: |
            docker build -t hello .
            podium apply -f hello.yaml
            podium rollout status deploy/hello --timeout 2m
