import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import type { Server } from "../process.ts";
import { programPath } from "../tools.ts";

const KEY_COUNT = 20;

export const restoreKilled: Case = {
  name: "restore_killed",
  about:
    "member/snap/db of a killed member restores with every acknowledged write: with its WAL at once, alone after seconds",
  async run(context) {
    for (const kind of ["subject", "etcd"] as const) {
      const server = await context.start(kind);
      await write(server);
      await server.stop("SIGKILL");
      const source = join(server.dataDirectory, "member/snap/db");
      const target = join(context.directory, `of-${kind}`);
      await context.keelson(["snapshot", "restore", source, "--skip-hash-check", "--data-dir", target]);
      await expectAllKeys(context, target);
    }

    const server = await context.start("subject");
    await write(server);
    const copy = join(context.directory, "copy.db");
    const target = join(context.directory, "of-copy");
    await until(async () => {
      copyFileSync(join(server.dataDirectory, "member/snap/db"), copy);
      const { stdout } = await execute(programPath("etcdutl"), ["snapshot", "status", copy, "-w", "json"]);
      return stdout.includes(`"revision":${KEY_COUNT + 1},`);
    }, "the file of the quiet member is current");
    await executeOrThrow(programPath("etcdutl"), [
      "snapshot",
      "restore",
      copy,
      "--skip-hash-check",
      "--data-dir",
      target,
    ]);
    await expectAllKeys(context, target);
  },
};

async function write({ url }: Server): Promise<void> {
  for (let i = 0; i < KEY_COUNT; i++) {
    const response = await fetch(`${url}/v3/kv/put`, { method: "POST", body: JSON.stringify({ key: btoa(`k${i}`) }) });
    if (!response.ok) throw new Error(`put: ${await response.text()}`);
  }
}

/** etcd is the judge of the restored directory. */
async function expectAllKeys(context: Context, dataDirectory: string): Promise<void> {
  const server = await context.startServer("etcd", { dataDirectory });
  const { stdout } = await executeOrThrow(programPath("etcdctl"), [
    "--endpoints",
    server.endpoint,
    "get",
    "--prefix",
    "k",
  ]);
  await server.stop("SIGKILL");
  const count = stdout.split("\n").filter(Boolean).length;
  if (count !== KEY_COUNT) throw new Error(`${dataDirectory} has ${count} of ${KEY_COUNT} keys`);
}
