name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    uses: ./.github/workflows/debian.yml
    with:
      name: build
      command: npm ci && .ci/status && .ci/release gate packages
      minutes: 180
      builds-release: true

  platforms:
    needs: build
    uses: ./.github/workflows/platforms.yml

  # Only this job has the key and may write, so it runs no code of the project or its dependencies.
  publish:
    needs: platforms
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Check that the tag names the version that was built
        run: ls "keelson-${GITHUB_REF_NAME#v}-linux-x64.tar.gz"
      - name: Sign the checksums
        env:
          KEY: ${{ secrets.KEELSON_SIGNING_KEY }}
        run: |
          umask 077
          trap 'rm -f "$RUNNER_TEMP/key"' EXIT
          printf '%s\n' "${KEY:?the environment release has no secret KEELSON_SIGNING_KEY}" >"$RUNNER_TEMP/key"
          ssh-keygen -q -Y sign -f "$RUNNER_TEMP/key" -n file SHA256SUMS
      - name: Attach the files to a release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --title "Keelson ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
