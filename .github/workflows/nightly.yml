name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    uses: ./.github/workflows/debian.yml
    with:
      name: nightly
      command: .ci/nightly
      minutes: 240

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
