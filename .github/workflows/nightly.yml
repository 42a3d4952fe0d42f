name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: |
          for tier in nightly search; do
            ".ci/$tier" --list | jq --raw-input --arg tier "$tier" '{ tier: $tier, name: . }'
          done | echo "jobs=$(jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  job:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.jobs) }}
    uses: ./.github/workflows/debian.yml
    with:
      name: ${{ matrix.tier }}-${{ matrix.name }}
      command: .ci/${{ matrix.tier }} ${{ matrix.name }}
      minutes: 90

  build:
    uses: ./.github/workflows/debian.yml
    with:
      name: build
      command: apt-get install -y libc6-arm64-cross qemu-user-static && npm ci && npm run release
      minutes: 90
      builds-release: true

  platforms:
    needs: build
    uses: ./.github/workflows/platforms.yml
