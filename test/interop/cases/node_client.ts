import { existsSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { INTEROP_DIRECTORY } from "../tools.ts";
import type { Case } from "../context.ts";
import { type Requirement, runSetup } from "../../runner/mod.ts";

export const CLIENT_DIRECTORY = join(INTEROP_DIRECTORY, "clients", "node");

export const NODE_ETCD3: Requirement = {
  provide() {
    if (!existsSync(join(CLIENT_DIRECTORY, "node_modules", "etcd3"))) {
      runSetup(["npm", "ci"], CLIENT_DIRECTORY);
    }
  },
};

export const nodeClient: Case = {
  name: "etcd3",
  about: "the npm package etcd3: KV, leases, watches, locks, elections, STM",
  needs: [NODE_ETCD3],
  async run(context) {
    const server = await context.start("subject");
    const { stdout } = await executeOrThrow("node", ["main.mjs", server.url], { directory: CLIENT_DIRECTORY });
    return `${stdout.trimEnd().split("\n").length} checks`;
  },
};
