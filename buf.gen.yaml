# Local plugins only: `npm run generate` works without a network and gives the same bytes every time.
version: v2
clean: true
plugins:
  - local: node_modules/.bin/protoc-gen-es
    out: src/gen
    opt:
      - target=ts
      - import_extension=ts
  - local: [node_modules/.bin/bun, proto/plugins/codecs/main.ts]
    out: src/gen
    strategy: all
    opt:
      - target=ts
      - import_extension=ts
