# The platform test, with the executables that users get. The caller has built them as the artifact `release`.
name: Platforms

on:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: darwin-arm64, runner: macos-15, executable: keelson }
          - { target: darwin-x64, runner: macos-15-intel, executable: keelson }
          - { target: linux-arm64, runner: ubuntu-24.04-arm, executable: keelson }
          - { target: windows-x64, runner: windows-2025, executable: keelson.exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    env:
      TARGET: ${{ matrix.target }}
      EXECUTABLE: ${{ matrix.executable }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist/release
      - if: runner.os != 'Windows'
        run: tar -xzf dist/release/keelson-[0-9]*-"$TARGET".tar.gz -C dist
      - if: runner.os == 'Windows'
        run: unzip -q dist/release/keelson-[0-9]*-"$TARGET".zip -d dist
      - run: npm ci
      - run: npm run test:platform -- dist/keelson-*-"$TARGET"/"$EXECUTABLE"
