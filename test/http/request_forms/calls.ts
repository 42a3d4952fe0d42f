/** Each kind of call in each protocol, and what becomes of it in a given form. */
import { type DescMethod, fromBinary, fromJson, type JsonObject, toBinary, toJson } from "@bufbuild/protobuf";
import type { Socket } from "node:net";
import { serviceDescriptors } from "../../../src/api/mod.ts";
import type { Field, Form, HttpMessage } from "./form.ts";

const SEEDED = btoa("seeded");
const LEASE = "7";
/** Larger than the pieces in which HTTP/1 is parsed. */
const VALUE = btoa("0123456789".repeat(120));

export interface CallKind {
  readonly name: string;
  readonly gatewayPath: string;
  readonly rpc: string;
  /** `key` is one that no other call uses. */
  request(key: string): JsonObject;
  /** For a stream of requests, which only HTTP/2 can carry in Connect and gRPC-Web: the RPC that replaces it. */
  readonly forBrowsers?: { readonly rpc: string; readonly request: JsonObject };
  /** For a response that has no end: the number of messages to wait for. */
  readonly messageCount?: number;
}

function transaction(name: string, compared: (key: string) => string): CallKind {
  return {
    name,
    gatewayPath: "/v3/kv/txn",
    rpc: "etcdserverpb.KV/Txn",
    request: (key) => ({
      compare: [{ key: compared(key), target: "CREATE", create_revision: "0" }],
      success: [{ request_put: { key, value: btoa("success") } }],
      failure: [{ request_put: { key, value: btoa("failure") } }],
    }),
  };
}

const WATCH = { key: SEEDED, start_revision: "1" };

export const WRITES: readonly CallKind[] = [
  { name: "put", gatewayPath: "/v3/kv/put", rpc: "etcdserverpb.KV/Put", request: (key) => ({ key, value: VALUE }) },
  transaction("true transaction", (key) => key),
  transaction("false transaction", () => SEEDED),
];

export const CALLS: readonly CallKind[] = [
  ...WRITES,
  { name: "range", gatewayPath: "/v3/kv/range", rpc: "etcdserverpb.KV/Range", request: () => ({ key: SEEDED }) },
  {
    name: "watch",
    gatewayPath: "/v3/watch",
    rpc: "etcdserverpb.Watch/Watch",
    request: () => ({ create_request: WATCH }),
    forBrowsers: { rpc: "keelson.v1.Watch/Watch", request: { creates: [WATCH] } },
    messageCount: 2,
  },
  {
    name: "keep-alive",
    gatewayPath: "/v3/lease/keepalive",
    rpc: "etcdserverpb.Lease/LeaseKeepAlive",
    request: () => ({ ID: LEASE }),
    forBrowsers: { rpc: "keelson.v1.Lease/KeepAlive", request: { ID: LEASE } },
  },
];

export interface Protocol {
  readonly name: string;
  /** The request, and a reader of the complete messages in a response's body. */
  encode(call: CallKind, key: string): [Omit<HttpMessage, "isEnough">, (body: Buffer) => unknown[]];
}

function post(path: string, type: string, body: Uint8Array | string, ...fields: Field[]): HttpMessage {
  return { method: "POST", path, fields: [["Content-Type", type], ...fields], body: Buffer.from(body) };
}

function methodOf(rpc: string): DescMethod {
  return serviceDescriptors.flatMap(({ methods }) => methods).find(({ parent, name }) =>
    `${parent.typeName}/${name}` === rpc
  )!;
}

function envelope(message: Uint8Array): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Those with flags hold the status, not a message. */
function openEnvelopes(body: Buffer, read: (message: Buffer) => unknown): unknown[] {
  if (body.length < 5 || body.length < 5 + body.readUInt32BE(1)) return [];
  const end = 5 + body.readUInt32BE(1);
  const message = body.subarray(5, end);
  return [body[0] === 0 ? read(message) : String(message), ...openEnvelopes(body.subarray(end), read)];
}

function inEnvelopes(
  rpc: string,
  request: JsonObject,
  type: string,
  ...fields: Field[]
): ReturnType<Protocol["encode"]> {
  const { input, output } = methodOf(rpc);
  return [
    post(`/${rpc}`, type, envelope(toBinary(input, fromJson(input, request))), ...fields),
    (body) => openEnvelopes(body, (message) => toJson(output, fromBinary(output, message))),
  ];
}

export const GATEWAY: Protocol = {
  name: "gateway",
  encode: (call, key) => [post(call.gatewayPath, "application/json", JSON.stringify(call.request(key))), (body) => {
    const lines = String(body).split("\n");
    return (call.messageCount === undefined ? lines : lines.slice(0, -1)).filter(Boolean).map((line) =>
      JSON.parse(line)
    );
  }],
};

export const GRPC: Protocol = {
  name: "gRPC",
  encode: (call, key) => inEnvelopes(call.rpc, call.request(key), "application/grpc", ["TE", "trailers"]),
};

export const GRPC_WEB: Protocol = {
  name: "gRPC-Web",
  encode: ({ forBrowsers, rpc, request }, key) =>
    inEnvelopes(forBrowsers?.rpc ?? rpc, forBrowsers?.request ?? request(key), "application/grpc-web+proto"),
};

export const CONNECT: Protocol = {
  name: "Connect",
  encode(call, key) {
    const { rpc, request } = call.forBrowsers ?? { rpc: call.rpc, request: call.request(key) };
    if (call.messageCount !== undefined) return inEnvelopes(rpc, request, "application/connect+proto");
    return [post(`/${rpc}`, "application/json", JSON.stringify(request)), (body) => [JSON.parse(String(body))]];
  },
};

/** The peer port has one request whose response shows that its body was read. It stands for every call. */
export const PEER: Protocol = {
  name: "peer port",
  encode: () => [
    { ...post("/members/hashkv", "application/json", '{"revision":1}'), method: "GET" },
    (body) => [JSON.parse(String(body)).hash_revision],
  ],
};

async function gateway(
  url: string,
  path: string,
  request: JsonObject,
): Promise<{ kvs?: { value: string; version: string }[] }> {
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(request) });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return await response.json();
}

/** Stores what the calls read. */
export async function seed(url: string): Promise<void> {
  await gateway(url, "kv/put", { key: SEEDED, value: btoa("seed") });
  await gateway(url, "lease/grant", { ID: LEASE, TTL: "3600" });
}

export interface Target {
  /** The member's client URL in cleartext. */
  readonly url: string;
  connect(): Socket;
}

export interface Outcome {
  readonly status: string;
  /** The messages of the response, without their headers. */
  readonly said: string;
  /** The version and value of the call's key afterwards; empty if it has none. */
  readonly stored: string;
}

let keyCount = 0;

export async function outcomeOf(target: Target, protocol: Protocol, call: CallKind, form: Form): Promise<Outcome> {
  const key = btoa(`key ${String(keyCount++).padStart(8, "0")}`);
  const [message, read] = protocol.encode(call, key);
  const { messageCount } = call;
  const isEnough = messageCount === undefined ? undefined : (body: Buffer) => {
    try {
      return read(body).length >= messageCount;
    } catch {
      return true; // An error in plain text.
    }
  };
  const socket = target.connect();
  const { status, body } = await form.send(socket, { ...message, isEnough }).finally(() => socket.destroy());
  const said = status === "200"
    ? JSON.stringify(read(body).slice(0, messageCount), (name, value) => name === "header" ? undefined : value)
    : String(body).slice(0, 200);
  const stored = WRITES.includes(call) ? (await gateway(target.url, "kv/range", { key })).kvs?.[0] : undefined;
  return { status, said, stored: stored === undefined ? "" : `${stored.version} ${atob(stored.value)}` };
}

/** Calls in progress at once. Some forms spend most of their time waiting. */
const CONCURRENCY = 12;

/**
 * Sends each call in each form, and describes every outcome that differs from the expected one. A form that may fail must
 * give the expected outcome or no success, and store the expected value or nothing.
 */
export async function differences(
  target: Target,
  protocol: Protocol,
  calls: readonly CallKind[],
  forms: readonly Form[],
  expectedOf: (call: CallKind, form: Form) => Promise<Outcome>,
): Promise<string[]> {
  const found: string[] = [];
  const trials = calls.flatMap((call) => forms.map((form) => ({ call, form }))).values();
  await Promise.all(Array.from({ length: CONCURRENCY }, async () => {
    for (const { call, form } of trials) {
      const [expected, actual] = await Promise.all([expectedOf(call, form), outcomeOf(target, protocol, call, form)]);
      const [wanted, got] = [expected, actual].map((outcome) => JSON.stringify(outcome));
      // HTTP/1.0 cannot show that a stream was cut off after its first message.
      const isCutOff = form.name.includes("version 1.0") && expected.said.startsWith(actual.said.replace(/]$/, ","));
      const hasFailed = (actual.status !== "200" || isCutOff) && ["", expected.stored].includes(actual.stored);
      if (wanted === got || form.mayFail && hasFailed) continue;
      found.push(
        `${protocol.name}, ${call.name}, ${form.name}: expected ${wanted.slice(0, 160)}, got ${got.slice(0, 160)}`,
      );
    }
  }));
  return found.sort();
}

/** The outcomes of the plain form, each found once. Throws unless it succeeds. */
export function plainOutcomes(target: Target, protocol: Protocol, plain: Form): (call: CallKind) => Promise<Outcome> {
  const outcomes = new Map<CallKind, Promise<Outcome>>();
  const find = async (call: CallKind) => {
    const outcome = await outcomeOf(target, protocol, call, plain);
    const isRight = outcome.status === "200" && outcome.said !== "[]" &&
      !/error|grpc-status: *[1-9]/.test(outcome.said);
    if (isRight && WRITES.includes(call) === (outcome.stored !== "")) return outcome;
    throw new Error(`${protocol.name}, ${call.name}, ${plain.name}: ${JSON.stringify(outcome)}`);
  };
  return (call) => outcomes.get(call) ?? outcomes.set(call, find(call)).get(call)!;
}
