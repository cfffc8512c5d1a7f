name: toolchain
description: Installs GCC, CMake and Node.js from conda-forge, and puts them on the PATH
runs:
  using: composite
  steps:
    - run: test -e /etc/ssl/certs/ca-certificates.crt || { apt-get update && apt-get install --yes ca-certificates; }
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
        generate-run-shell: false
    - run: scripts/toolchain /opt/toolchain && echo /opt/toolchain/bin >>"$GITHUB_PATH"
      shell: bash
