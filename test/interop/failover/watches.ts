/** Watches of one key over each protocol. None resumes by itself, so a stream that ends is a failed call. */
import assert from "node:assert/strict";
import { fromBinary, fromJson } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, type WatchResponse } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { Watch as BrowserWatch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { Event_EventType } from "../../../src/gen/mvccpb/kv_pb.ts";
import { within } from "../../harness/until.ts";
import { bytes, encode, pathOf } from "../../processes/client.ts";
import { type Entry, entryOf, nowMicroseconds } from "../history/records.ts";
import { type Caller, connectTo, DEADLINE_MS, grpc, send, type Target, transportTo } from "./callers.ts";
import type { Script } from "./load.ts";

/** Yields an empty list once the watch is open, and then the events of each message that has any. */
type Stream = (target: Target, key: string, signal: AbortSignal) => AsyncGenerator<Entry[]>;

const STREAMS = {
  async *gRPC(target, key, signal) {
    const method = Watch.method.watch;
    const connection = await connectTo(target);
    signal.addEventListener("abort", () => connection.close());
    const stream = connection.open(pathOf(method), target.token === undefined ? [] : [["token", target.token]]);
    const responses = new ReadableStream<WatchResponse>({
      start(controller) {
        stream.onMessage = (message) => controller.enqueue(fromBinary(method.output, message.slice()));
        void stream.done.then(({ message }) => controller.error(new Error(message)));
      },
    });
    stream.sendMessage(encode(method.input, { requestUnion: { case: "createRequest", value: { key: bytes(key) } } }));
    for await (const response of responses) yield eventsOf(response);
  },
  Connect: throughLibrary(createConnectTransport),
  "gRPC-Web": throughLibrary(createGrpcWebTransport),
  async *gateway(target, key, signal) {
    const body = JSON.stringify({ create_request: { key: btoa(key) } });
    for await (const line of linesOf(await send(target, `${target.url}/v3/watch`, { method: "POST", body, signal }))) {
      const { result } = JSON.parse(line);
      assert(result !== undefined, line);
      yield eventsOf(fromJson(Watch.method.watch.output, result));
    }
  },
  async *"/kv"(target, key, signal) {
    for await (const line of linesOf(await send(target, `${target.url}/kv/${key}?watch`, { signal }))) {
      if (/^event: ?synced/.test(line)) yield [];
      const { entries = [] } = line.startsWith("data:") ? JSON.parse(line.slice("data:".length)) : {};
      if (entries.length > 0) yield entries.map(eventOfJson);
    }
  },
} satisfies Record<string, Stream>;

export const WATCH_PROTOCOLS = Object.keys(STREAMS) as (keyof typeof STREAMS)[];

/** A client of a `Load` that keeps one watch open. Each pass changes the watched key over gRPC, and awaits that event. */
export function watch(protocol: keyof typeof STREAMS, target: Target): [Caller, Script] {
  const writer = grpc(target, protocol);
  const closing = new AbortController();
  let open: { readonly key: string; readonly stream: AsyncGenerator<Entry[]> } | undefined;
  const close = () => {
    closing.abort();
    writer.close!();
  };
  return [{ ...writer, close }, async ({ key: value, call, record, records }) => {
    const key = open?.key ?? `${value}watched`;
    const stream = open?.stream ?? STREAMS[protocol](target, key, closing.signal);
    const next = async () => {
      const message = await within(DEADLINE_MS, stream.next());
      if (message.done) throw new Error("the watch has ended");
      return message.value;
    };
    if (open === undefined) {
      await record("Watch", next);
      records.push({ watch: { name: key, prefix: key, after: 0 } });
    }
    // After a failure, the next pass watches another key.
    open = undefined;
    const { header } = await call(KV.method.put, { key: bytes(key), value: bytes(value) });
    const events = await record("Watch event", next);
    records.push({ delivery: { watch: key, at: nowMicroseconds(), events } });
    records.push({ drained: { watch: key, revision: Number(header!.revision) } });
    open = { key, stream };
  }];
}

function throughLibrary(createTransport: typeof createConnectTransport): Stream {
  return async function* (target, key, signal) {
    const client = createClient(BrowserWatch, transportTo(target, createTransport));
    for await (const { message } of client.watch({ creates: [{ key: bytes(key) }] }, { signal })) {
      if (message.case === "response") yield eventsOf(message.value);
    }
  };
}

function eventsOf({ events, canceled, cancelReason }: WatchResponse): Entry[] {
  assert(!canceled, cancelReason);
  return events.map(({ type, kv }) => ({ ...entryOf(kv!), isAbsent: type === Event_EventType.DELETE }));
}

function eventOfJson(event: { key: string; value: string; modRevision: number; deleted?: true }): Entry {
  return {
    key: event.key,
    value: event.value,
    mod: event.modRevision,
    isAbsent: event.deleted === true,
    isPartial: true,
  };
}

async function* linesOf(response: Response): AsyncGenerator<string> {
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  let rest = "";
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
}
