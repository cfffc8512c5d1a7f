# Reports test results, counter overhead and coverage as described in docs/ci.md. Use .ci/run for the full test suite.
name: ci
on: [push, pull_request]

permissions:
  contents: read
  checks: write

jobs:
  test:
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: |
          apt-get update && apt-get install --yes make
          make test
      - uses: mikepenz/action-junit-report@v5
        if: always()
        with:
          report_paths: build/dev/tests.xml

  overhead:
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: |
          apt-get update && apt-get install --yes make
          make demo
      - name: Write the table to the job summary
        run: |
          {
            echo '### Counter overhead for a client that stays on one node'
            echo '```'
            cc --version | head -n 1
            build/release/bin/scn bench --transport libevent --compare count_origins=yes scenarios/bench/read-jobs.scn
            echo '```'
          } >>"$GITHUB_STEP_SUMMARY"

  coverage:
    runs-on: ubuntu-latest
    container: debian:bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: |
          apt-get update && apt-get install --yes make
          make coverage
          lcov --config-file coverage/lcovrc --summary build/coverage/coverage.info >>"$GITHUB_STEP_SUMMARY"
      - uses: mikepenz/action-junit-report@v5
        if: always()
        with:
          report_paths: build/coverage/tests.xml
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: coverage
          path: build/coverage/html
