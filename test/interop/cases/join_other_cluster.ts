import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

export const joinOtherCluster: Case = {
  name: "join_other_cluster",
  about: "a member that has founded its own cluster refuses --join, also if the other cluster comes up later",
  nightly: "test/server/join has the same rule",
  async run(context) {
    const other = await context.start("etcd", ["--initial-cluster-token", "other"]);
    const [client, peer] = [context.takePort(), context.takePort()].map((port) => `http://127.0.0.1:${port}`);
    const [program, ...args] = [
      ...context.settings.subject.split(/\s+/),
      ...["--name", "own", "--data-dir", join(context.directory, "own"), "--listen-client-urls", client],
      ...["--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ];
    const start = (...flags: string[]) =>
      context.adopt(new Process(join(context.directory, "own.log")).launch([program, ...args, ...flags]));
    const etcdctl = (...words: string[]) =>
      executeOrThrow(programPath("etcdctl"), [
        "--endpoints",
        client,
        "--dial-timeout=30s",
        "--command-timeout=30s",
        ...words,
      ]);
    const REFUSAL = /belongs to cluster \w+, but --join \S+ is cluster \w+: .* remove --join/;

    const founder = start();
    await etcdctl("put", "kept", "yes");
    await founder.stop("SIGTERM");
    const { code, stderr } = await execute(program, [...args, "--join", other.url], { timeoutMs: 60_000 });
    if (code !== 1 || !REFUSAL.test(stderr)) throw new Error(`the start was not refused (${code})\n${stderr}`);

    await other.stop();
    const unverified = start("--join", `${other.url},${client}`);
    if ((await etcdctl("get", "kept")).stdout !== "kept\nyes\n") throw new Error("the refusal has changed the data");
    await other.start();
    await until(() => REFUSAL.test(unverified.log()), "the member notices the other cluster");
  },
};
