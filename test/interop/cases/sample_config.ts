import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { INTEROP_DIRECTORY, programPath } from "../tools.ts";

export const sampleConfig: Case = {
  name: "sample_config",
  about: "the sample of a configuration file that comes with etcd starts a member",
  async run(context) {
    const [clientPort, peerPort] = [context.takePort(), context.takePort()];
    const flags = ["--config-file", await writeConfig(context, clientPort, peerPort)];
    const server = await context.startServer("subject", { clientPort, peerPort, flags });
    const { stdout } = await execute(programPath("etcdctl"), ["--endpoints", server.endpoint, "put", "key", "value"]);
    if (stdout.trim() !== "OK") throw new Error(`a put was answered ${JSON.stringify(stdout)}`);
  },
};

/** Writes the sample configuration, with only its addresses and directories changed. */
async function writeConfig({ directory }: Context, clientPort: number, peerPort: number): Promise<string> {
  const { stdout } = await executeOrThrow("go", ["list", "-m", "-f", "{{.Dir}}", "go.etcd.io/etcd/v3"], {
    directory: INTEROP_DIRECTORY,
  });
  const text = readFileSync(join(stdout.trim(), "etcd.conf.yml.sample"), "utf8")
    .replaceAll("localhost:2379", `127.0.0.1:${clientPort}`)
    .replaceAll("localhost:2380", `127.0.0.1:${peerPort}`)
    .replace(/^data-dir:$/m, `data-dir: ${join(directory, "sample.etcd")}`)
    .replace(/^initial-cluster:$/m, `initial-cluster: default=http://127.0.0.1:${peerPort}`);
  const path = join(directory, "etcd.conf.yml");
  writeFileSync(path, text);
  return path;
}
