/** The same three operations in each protocol, through clients that share no code with the server's transports. */
import { createClient, type Transport } from "@connectrpc/connect";
import { createConnectTransport, createGrpcTransport, createGrpcWebTransport } from "@connectrpc/connect-node";
import { prefixEnd, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch } from "../../../src/gen/keelson/v1/watch_pb.ts";
import { gateway } from "../../processes/gateway.ts";

export type Pair = readonly [key: string, value: string];

export interface Endpoint {
  put(key: string, value: string): Promise<unknown>;
  /** The keys with this prefix, in order. */
  list(prefix: string): Promise<Pair[]>;
  /** Yields an empty batch once the watch is established, and then the puts. */
  watch(prefix: string, signal: AbortSignal): AsyncIterable<Pair[]>;
}

const CALL_TIMEOUT_MS = 60_000;

export const PROTOCOLS: Readonly<Record<string, (baseUrl: string) => Endpoint>> = {
  "grpc": (baseUrl) => overRpc(createGrpcTransport({ baseUrl })),
  "grpc-web": (baseUrl) => overRpc(createGrpcWebTransport({ baseUrl, httpVersion: "1.1" })),
  "connect-h1": (baseUrl) => overRpc(createConnectTransport({ baseUrl, httpVersion: "1.1", acceptCompression: [] })),
  "connect-h2": (baseUrl) => overRpc(createConnectTransport({ baseUrl, httpVersion: "2", acceptCompression: [] })),
  "connect-json": (baseUrl) => overRpc(createConnectTransport({ baseUrl, httpVersion: "2", useBinaryFormat: false })),
  "gateway": overGateway,
  "kv": overKeys,
};

function rangeOf(prefix: string): { key: Uint8Array; rangeEnd: Uint8Array } {
  return { key: utf8(prefix), rangeEnd: prefixEnd(utf8(prefix)) };
}

function overRpc(transport: Transport): Endpoint {
  const kv = createClient(KV, transport);
  const options = { timeoutMs: CALL_TIMEOUT_MS };
  const pairOf = ({ key, value }: { key: Uint8Array; value: Uint8Array }): Pair => [utf8Text(key), utf8Text(value)];
  return {
    put: (key, value) => kv.put({ key: utf8(key), value: utf8(value) }, options),
    list: async (prefix) => (await kv.range(rangeOf(prefix), options)).kvs.map(pairOf),
    async *watch(prefix, signal) {
      for await (
        const { message } of createClient(Watch, transport).watch({ creates: [rangeOf(prefix)] }, { signal })
      ) {
        if (message.case === "response") yield message.value.events.map(({ kv }) => pairOf(kv!));
      }
    },
  };
}

function overGateway(url: string): Endpoint {
  type KeyValue = { key: string; value?: string };
  const pairOf = ({ key, value = "" }: KeyValue): Pair => [atob(key), atob(value)];
  const range = (prefix: string) => ({ key: btoa(prefix), range_end: btoa(utf8Text(rangeOf(prefix).rangeEnd)) });
  const call = (path: string, body: object) =>
    gateway<{ kvs?: KeyValue[] }>(url, path, body, undefined, CALL_TIMEOUT_MS);
  return {
    put: (key, value) => call("kv/put", { key: btoa(key), value: btoa(value) }),
    list: async (prefix) => ((await call("kv/range", range(prefix))).kvs ?? []).map(pairOf),
    async *watch(prefix, signal) {
      const body = JSON.stringify({ create_request: range(prefix) });
      for await (const line of linesOf(await fetchOrThrow(`${url}/v3/watch`, { method: "POST", body, signal }))) {
        yield (JSON.parse(line).result.events ?? []).map(({ kv }: { kv: KeyValue }) => pairOf(kv));
      }
    },
  };
}

function overKeys(url: string): Endpoint {
  type Page = { entries?: { key: string; value: string }[]; next?: string };
  const pairsOf = ({ entries = [] }: Page): Pair[] => entries.map(({ key, value }) => [key, value]);
  return {
    put: async (key, body) => await (await fetchOrThrow(`${url}/kv/${key}`, { method: "PUT", body })).text(),
    async list(prefix) {
      const pairs: Pair[] = [];
      for (let query: string | undefined = `?prefix=${prefix}`; query !== undefined;) {
        const page = await (await fetchOrThrow(`${url}/kv${query}`)).json() as Page;
        pairs.push(...pairsOf(page));
        query = page.next;
      }
      return pairs;
    },
    async *watch(prefix, signal) {
      for await (const line of linesOf(await fetchOrThrow(`${url}/kv?prefix=${prefix}&watch`, { signal }))) {
        if (line.startsWith("data:")) yield pairsOf(JSON.parse(line.slice("data:".length)));
      }
    },
  };
}

async function fetchOrThrow(url: string, init: RequestInit = {}): Promise<Response> {
  const response = await fetch(url, { signal: AbortSignal.timeout(CALL_TIMEOUT_MS), ...init });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return response;
}

async function* linesOf({ body }: Response): AsyncGenerator<string> {
  let rest = "";
  for await (const text of body!.pipeThrough(new TextDecoderStream())) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    yield* lines;
  }
}
