# Dependabot does not read the *.lock files.
name: Update the lock files

on:
  schedule:
    - cron: "43 4 1 * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  update:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      actions: write
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.14"
      - run: make lock ARGS=--upgrade
      - env:
          GH_TOKEN: ${{ github.token }}
          BRANCH: update-locks-${{ github.run_id }}
        run: |
          if git diff --quiet; then exit; fi
          git switch --create "$BRANCH"
          git -c user.name='github-actions[bot]' -c user.email='github-actions[bot]@users.noreply.github.com' \
            commit --all --message "Update the locked dependencies"
          gh auth setup-git
          git push --set-upstream origin "$BRANCH"
          gh pr create --fill
          gh workflow run ci.yaml --ref "$BRANCH" # A pull request from this token does not start workflows by itself.
