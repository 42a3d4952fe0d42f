# Runs one command on the machine that the scripts in .ci expect: Debian, as root, with the full git history.
name: Debian

on:
  workflow_call:
    inputs:
      name:
        description: Names the job and its logs
        type: string
        required: true
      command:
        type: string
        required: true
      minutes:
        description: Only ends a job that hangs
        type: number
        required: true
      builds-release:
        description: Keeps dist/release as the artifact `release`, and builds it without a cache
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  run:
    name: ${{ inputs.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    # Ubuntu lacks the browser packages that the nightly tier installs.
    container:
      image: node:22-bookworm
      # Cases create namespaces, cgroups and loop devices, and leave orphans for process 1 to reap.
      options: --privileged --cgroupns=host --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v6
        with:
          # Earlier releases are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install system packages
        run: |
          apt-get update
          apt-get install -y --no-install-recommends default-jdk-headless e2fsprogs iproute2 maven procps psmisc \
            python3-venv zip zstd
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: ${{ !inputs.builds-release }}
          cache-dependency-path: test/interop/**/go.sum
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          generate-run-shell: false
      - name: ${{ inputs.command }}
        # Cases limit memory and CPU in children of their own cgroup. In cgroup v2, only the root can have both
        # processes and such children.
        run: |
          echo $$ >/sys/fs/cgroup/cgroup.procs
          bash -c "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ inputs.name }}
          path: |
            .cache/ci/*/*.log
            .ci/results
          include-hidden-files: true
          if-no-files-found: ignore
          overwrite: true
          retention-days: 14
      - if: inputs.builds-release
        uses: actions/upload-artifact@v6
        with:
          name: release
          path: dist/release
          if-no-files-found: error
          overwrite: true
          compression-level: 0
          retention-days: 3
