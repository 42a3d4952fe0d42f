/** Hundreds of watchers pause during a burst of events that is many times the buffer budget. */
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { createConnection } from "node:net";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { delay, within } from "../../harness/until.ts";
import { bytes, Client, encode, pathOf } from "../../processes/client.ts";
import { type Case, check, type Context } from "../context.ts";

const WATCHER_COUNT = 400;
const EVENT_COUNT = 10;
const VALUE = new Uint8Array(60_000);
/** This is longer than a client may hold memory for which others wait. */
const PAUSE_MS = 13_000;
const KEY = bytes("key");

export const pausedWatchers: Case = {
  name: "paused_watchers",
  about: "watchers that pause in a burst of events get all of them, and hold up no put, also with front threads",
  async run(context) {
    await Promise.all(
      [0, 2].flatMap((frontCount) => [1, 200].map((addresses) => burst(context, frontCount, addresses))),
    );
    return `${WATCHER_COUNT} watchers at 1 and at 200 addresses`;
  },
};

async function burst(context: Context, frontCount: number, addressCount: number): Promise<void> {
  const name = `fronts-${frontCount}-addresses-${addressCount}`;
  const server = context.server({ name, flags: [`--max-buffered-bytes=${32 << 20}`, `--front-threads=${frontCount}`] });
  await server.start();
  const watchers = [];
  for (let i = 0; i < WATCHER_COUNT; i++) {
    const localAddress = `127.0.0.${1 + i % addressCount}`;
    const session = connect(`http://127.0.0.1:${server.port}`, {
      settings: { initialWindowSize: 1 },
      createConnection: () => createConnection({ host: "127.0.0.1", port: server.port, localAddress }),
    }).on("error", () => {});
    context.onEnd(() => session.destroy());
    watchers.push({ session, ...await watch(session) });
  }
  const client = await Client.open(server.port);
  context.onEnd(() => client.close());
  for (let i = 0; i < EVENT_COUNT; i++) await within(8000, client.call(KV.method.put, { key: KEY, value: VALUE }));
  await delay(PAUSE_MS);
  for (const { session } of watchers) session.settings({ initialWindowSize: 65_535 });
  const outcomes = await within(120_000, Promise.all(watchers.map(({ isComplete }) => isComplete)));
  const endedCount = outcomes.filter((isComplete) => !isComplete).length;
  check(endedCount === 0, `${name}: the member ended ${endedCount} watches`);
  await server.stop("SIGKILL");
}

/** Resolves once the watcher's first byte has arrived. */
async function watch(session: ClientHttp2Session): Promise<{ isComplete: Promise<boolean> }> {
  const headers = { ":method": "POST", ":path": pathOf(Watch.method.watch), "content-type": "application/grpc" };
  const stream = session.request(headers).on("error", () => {});
  const request = encode(WatchRequestSchema, { requestUnion: { case: "createRequest", value: { key: KEY } } });
  stream.write(Uint8Array.of(0, 0, 0, 0, request.length, ...request));
  await once(stream, "data");
  let size = 0;
  const isComplete = new Promise<boolean>((resolve) => {
    stream.on("data", (data) => (size += data.length) >= EVENT_COUNT * VALUE.length && resolve(true));
    stream.on("trailers", () => resolve(false)).on("close", () => resolve(false));
  });
  return { isComplete };
}
