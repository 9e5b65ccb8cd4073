# Tests each change on Linux and macOS. For a tag such as v0.3.0, it also builds the downloads and
# attaches them to the tag's release.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

env:
  # The rust-version of Cargo.toml.
  RUSTUP_TOOLCHAIN: "1.100"
  CARGO_INCREMENTAL: "0"

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        # The parts of .ci/run.
        part: [lints, tests, slow, clients, page, real-runs]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # This keeps the compiled dependencies. All parts but the lints have the same ones.
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: ${{ matrix.part == 'lints' && 'lints' || 'checked' }}
          workspaces: . -> ${{ matrix.part == 'lints' && 'target' || 'target/checked' }}
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        if: matrix.part == 'page'
        with:
          node-version-file: tests/page/package.json
      - uses: actions/setup-go@v6
        if: matrix.part == 'lints' || matrix.part == 'clients'
        with:
          go-version-file: examples/kubebuilder/go.mod
          cache-dependency-path: examples/kubebuilder/go.sum
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.part == 'clients'
        with:
          init-shell: none
      - run: bash .ci/run ${{ matrix.part }}
        env:
          # These need root.
          SIM_ALLOWED_SKIPS: docker-engine namespaces netem

  # The README's command, with the runner's own Docker and with processes.
  validate:
    strategy:
      fail-fast: false
      matrix:
        runtime: [docker, process]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: cargo build --release --locked
      - run: target/release/sim validate validate-node-crash --runtime ${{ matrix.runtime }} --verbose
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: validation-${{ matrix.runtime }}
          path: output

  # Real runs need Linux, so their tests don't run here.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: cargo test --release --locked --no-fail-fast

  archives:
    if: github.ref_type == 'tag'
    strategy:
      matrix:
        include:
          # A binary needs the glibc that it was built with, and Debian 12's is older than the runner's.
          - { runner: ubuntu-24.04, container: "rust:1.100-bookworm" }
          - { runner: ubuntu-24.04-arm, container: "rust:1.100-bookworm" }
          - { runner: macos-15, container: "" }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Let git read a checkout that belongs to the runner's user
        if: matrix.container != ''
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - name: Check that the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo pkgid --locked --package clustersim | sed 's/.*[#@]//')"
      - run: deploy/package
      - run: deploy/check target/archives
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: target/archives
          if-no-files-found: error

  # The only job that may write. It runs no code of the repository.
  release:
    needs: [linux, macos, archives]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: archives
      - name: Attach the archives to the tag
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sort -k 2 archives/*/SHA256SUMS >SHA256SUMS
          files=(archives/*/clustersim* SHA256SUMS)
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" "${files[@]}"
          else
            gh release create "$GITHUB_REF_NAME" "${files[@]}" --verify-tag --notes "CHANGELOG.md lists the changes."
          fi
