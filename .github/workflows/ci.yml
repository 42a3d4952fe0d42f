name: CI

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    # The push has already tested a branch of this repository.
    if: github.event_name == 'push' || github.event.pull_request.head.repo.full_name != github.repository
    uses: ./.github/workflows/debian.yml
    with:
      name: ci
      command: .ci/run
      minutes: 60
