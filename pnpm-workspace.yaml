# pnpm 9 refuses this file unless it lists the packages.
packages: ["."]
# pnpm ignores `allowScripts` in package.json, and fails unless this list decides on every install script.
allowBuilds:
  "@bufbuild/buf": true
  bun: true
  deno: true
  protobufjs: false
