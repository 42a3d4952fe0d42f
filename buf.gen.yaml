# Local plugins only: `npm run generate` works without a network and gives the same bytes every time.
version: v2
clean: true
plugins:
  # 2.13 is its last version for Node.js 20. The `overrides` of package.json let it use the current libraries.
  - local: node_modules/.bin/protoc-gen-es
    out: src/gen
    opt:
      - target=ts
      - import_extension=ts
    # Only the plugins below read these options. Reflection and `keelson/descriptors` show the API without them.
    exclude_types:
      - keelson.options.v1
  - local: [node_modules/.bin/bun, proto/plugins/gateway.ts]
    out: src/gen
    strategy: all
    opt: target=ts
  - local: [node_modules/.bin/bun, proto/plugins/client/main.ts]
    out: src/client/messages/gen
    strategy: all
    opt: target=ts
  - local: [node_modules/.bin/bun, proto/plugins/codecs/main.ts]
    out: src/gen
    strategy: all
    opt:
      - target=ts
      - import_extension=ts
  - local: [node_modules/.bin/bun, proto/plugins/public_api.ts]
    out: src/gen
    strategy: all
    opt: target=ts
