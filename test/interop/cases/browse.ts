import { Cluster } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";

export const browseMixed: Case = {
  name: "browse_mixed",
  about: "ls and history find the Keelson member or say what works with etcd; status tells the two apart",
  async run(context) {
    const cluster = await Cluster.start(context, ["etcd", "subject"]);
    const [etcd] = cluster.endpoints;
    const both = cluster.endpoints.join();
    const rows: [endpoints: string, command: string, code: number, output: RegExp][] = [
      [etcd, "put app/a one", 0, /OK/],
      [etcd, "ls app/", 4, /needs Keelson.*\n.*get --prefix --keys-only/],
      [etcd, "history app/a", 4, /needs Keelson.*\n.*history --prefix/],
      [etcd, "history app/ --prefix", 0, /^2 {2}- {2}PUT {2}app\/a {2}one\n$/],
      [both, "ls app/", 0, /3 B {2}app\/a/],
      [both, "history app/a", 0, /PUT {2}one/],
      [both, "status", 0, /(?:leader|follower) +etcd 3\.7\.5 [^]*(?:leader|follower) +\d+\.\d+\.\d+ /],
    ];
    for (const [endpoints, command, code, output] of rows) {
      const result = await context.attempt(["--endpoints", endpoints, ...command.split(" ")]);
      const text = result.stdout + result.stderr;
      if (result.code !== code || !output.test(text)) {
        throw new Error(`${command} exited with ${result.code}:\n${text}`);
      }
    }
  },
};
