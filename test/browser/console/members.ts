/** Members as processes of their own, Keelson's or etcd's, each with its data below the run's folder. */

import { join } from "node:path";
import { freePorts } from "../../harness/free_ports.ts";
import { initialCluster, ProcessCluster } from "../../processes/cluster.ts";
import { MemberProcess } from "../../processes/member.ts";
import { Process } from "../../processes/process.ts";
import { builtExecutable } from "../../runner/executable.ts";

export interface MemberPlan {
  readonly name: string;
  /** Default: the built executable. */
  readonly program?: readonly string[];
  readonly flags?: readonly string[];
  /** Served besides the one that is advertised. */
  readonly moreClientUrls?: readonly string[];
}

/** Starts one cluster of all of them, and waits until each serves. */
export async function startMembers(directory: string, plans: readonly MemberPlan[]): Promise<MemberProcess[]> {
  const ports = await freePorts(2 * plans.length);
  const peers = plans.map(({ name }, index) => ({ name, peerUrl: `http://127.0.0.1:${ports[plans.length + index]}` }));
  const members = plans.map(({ name, program = [builtExecutable()], flags = [], moreClientUrls = [] }, index) =>
    new MemberProcess({
      ...peers[index],
      command: program,
      dataDirectory: join(directory, name),
      port: ports[index],
      flags: [
        ...["--listen-client-urls", [`http://127.0.0.1:${ports[index]}`, ...moreClientUrls].join()],
        ...["--log-level", "error", "--initial-cluster", initialCluster(peers), ...flags],
      ],
    })
  );
  await new ProcessCluster(members).start();
  return members;
}

/** Runs `keelson console` while `visit` uses the link that it has printed. */
export async function withConsole(
  directory: string,
  flags: readonly string[],
  visit: (link: string) => Promise<void>,
): Promise<void> {
  const server = new Process(join(directory, "console.log")).launch([builtExecutable(), "console", ...flags]);
  try {
    await server.logs("link=");
    await visit(/http:\S+link=\S+/.exec(server.log())![0]);
  } finally {
    await server.stop();
  }
}
