/** After an election all clients write at once, and every watcher must receive every event. */
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client, Watch } from "../../../src/client/mod.ts";
import { within } from "../../harness/until.ts";
import { kill, leaderNumberOf, placeThree } from "../cluster/cluster.ts";
import { type Case, check } from "../context.ts";

const CLIENTS = 10;
const WATCHES_PER_CLIENT = 10;
const WRITERS = 30;
const PUTS_PER_WRITER = 25;
const ARRIVES_WITHIN_MS = 60_000;

export const eventFlood: Case = {
  name: "event_flood",
  about: "the leader is killed, then 30 clients write at once: each of 100 watches gets every event once, in order",
  async run(context) {
    const cluster = placeThree(context);
    await cluster.start();
    const clients = Array.from({ length: CLIENTS }, () => connect(cluster.endpoints));
    context.onEnd(() => clients.forEach((client) => client.close()));
    const watches = clients.flatMap((client) =>
      Array.from({ length: WATCHES_PER_CLIENT }, () => client.watch("flood/"))
    );
    await Promise.all(watches.map(({ begun }) => begun));
    await kill(cluster, await leaderNumberOf(cluster));
    await leaderNumberOf(cluster);

    const beganMs = performance.now();
    const writes = Promise.all(
      Array.from({ length: WRITERS }, (_, writer) => write(clients[writer % CLIENTS]!, writer)),
    );
    const [revisions] = await within(ARRIVES_WITHIN_MS, Promise.all([writes, ...watches.map(readAll)]));
    check(new Set(revisions.flat()).size === WRITERS * PUTS_PER_WRITER, "two writes have one revision");
    const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
    return `${WRITERS * PUTS_PER_WRITER * watches.length} events arrived within ${seconds} s`;
  },
};

/** Returns the revisions of its writes. */
async function write(client: Client, writer: number): Promise<number[]> {
  const revisions: number[] = [];
  for (let i = 0; i < PUTS_PER_WRITER; i++) revisions.push(await client.put(`flood/${writer}`, String(i)));
  return revisions;
}

/** Reads the watch until the last event. */
async function readAll(watch: Watch): Promise<void> {
  const next = Array.from({ length: WRITERS }, () => 0);
  let left = WRITERS * PUTS_PER_WRITER;
  let lastRevision = 0;
  for await (const event of watch) {
    check(event.type === "put" && event.revision > lastRevision, `${event.type} after revision ${lastRevision}`);
    lastRevision = event.revision;
    const writer = Number(event.entry.key.slice("flood/".length));
    check(event.entry.text() === String(next[writer]!++), `an event of ${event.entry.key} is missing, or came twice`);
    if (--left === 0) return;
  }
}
