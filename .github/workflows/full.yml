# Runs the full test suite. The release workflow calls it, and it also runs every week so that a release holds no surprises.
name: full
on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged --init # the tests create namespaces and check that processes have exited
    timeout-minutes: 180
    defaults:
      run:
        shell: bash # enables pipefail
    steps:
      - run: apt-get update && apt-get install --yes git make
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - run: make deps
      - run: .ci/run 2>&1 | tee "$RUNNER_TEMP/log"
      - name: Fail if a test was skipped because of a missing tool
        run: |
          if grep -E '^Skipped: .*(is not installed|cannot run)|^OK \(skipped=' "$RUNNER_TEMP/log"; then exit 1; fi
