/** The application of clientv3/application.go, on our client: a registration, an election, a counter and a watch. */

import type { Client } from "../../../src/client/mod.ts";
import { delay } from "../../harness/until.ts";

export const TTL = 15;
export const DEADLINE_MS = 2000;
const PAUSE_MS = 100;

/** Runs until `stopped` is aborted, and reports each thing that happens. */
export async function application(
  etcd: Client,
  name: string,
  report: (what: string) => void,
  stopped: AbortSignal,
): Promise<void> {
  const repeat = async (step: () => Promise<void>) => {
    for (; !stopped.aborted; await delay(PAUSE_MS)) await step().catch(() => {});
  };
  const registration = await etcd.register(`${name}/service`, "here", { ttl: TTL });
  const watch = etcd.watch({ key: `${name}/counter` }, { fromRevision: 1 });
  stopped.addEventListener("abort", () => void watch.return().finally(() => etcd.close()));
  let wasRegistered = false;
  await Promise.all([
    repeat(async () => {
      if (registration.isRegistered !== wasRegistered) report(wasRegistered ? "lost" : "registered");
      wasRegistered = registration.isRegistered;
    }),
    repeat(async () => {
      await using leadership = await etcd.election(`${name}/election`).campaign("me", { ttl: TTL });
      report("leading");
      await new Promise((resolve) => leadership.lost.addEventListener("abort", resolve));
      report("lost");
    }),
    repeat(async () => {
      const signal = AbortSignal.timeout(DEADLINE_MS);
      await etcd.update(`${name}/counter`, (entry) => String(Number(entry?.text() ?? 0) + 1), { signal });
      report("counted");
    }),
    (async () => {
      for await (const event of watch) report(event.type === "put" ? `saw ${event.entry.text()}` : event.type);
    })(),
  ]);
}
