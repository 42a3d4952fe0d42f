/**
 * Runs in the browser: the etcd services a page can call, over each protocol a page can speak. Its result goes back to the
 * server it came from; the etcd API is on another origin.
 */

import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { createConnectTransport, createGrpcWebTransport } from "@connectrpc/connect-web";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { Event_EventType } from "../../src/gen/mvccpb/kv_pb.ts";
import { Lease as BrowserLease } from "../../src/gen/keelson/v1/lease_pb.ts";
import { Watch as BrowserWatch } from "../../src/gen/keelson/v1/watch_pb.ts";

const parameters = new URLSearchParams(location.search);
const baseUrl = parameters.get("api")!;

/** Enough for a heartbeat, of which one comes in 15 s. */
const HEARTBEAT_LIMIT_MS = 15_000;
/** In seconds. Long enough to outlast a stall of the browser while it starts all checks at once. */
const LEASE_TTL = 5n;

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function text(value: Uint8Array): string {
  return new TextDecoder().decode(value);
}

function check(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(what);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function putsAndRanges(transport: Transport, prefix: string): Promise<void> {
  const kv = createClient(KV, transport);
  const value = new Uint8Array(256).map((_, index) => index);
  const put = await kv.put({ key: bytes(`${prefix}/kv/a`), value });
  const { kvs, count } = await kv.range({ key: bytes(`${prefix}/kv/a`) });
  check(count === 1n && kvs.length === 1, `range found ${count} keys`);
  check(kvs[0].value.every((byte, index) => byte === index), "the value came back changed");
  check(kvs[0].modRevision === put.header!.revision, "the key has another revision than its put");

  await kv.put({ key: bytes(`${prefix}/kv/b`), value: bytes("2") });
  const page = await kv.range({ key: bytes(`${prefix}/kv/`), rangeEnd: bytes(`${prefix}/kv0`), limit: 1n });
  check(page.count === 2n && page.more && page.kvs.length === 1, "a page is not what was asked for");
}

async function failsAsEtcd(transport: Transport): Promise<void> {
  const error = await createClient(KV, transport).range({}).then(() => undefined, ConnectError.from);
  check(error?.code === Code.InvalidArgument, `an empty key gave ${error?.code}`);
  check(error.rawMessage === "etcdserver: key is not provided", `an empty key gave "${error.rawMessage}"`);
}

async function watches(transport: Transport, prefix: string): Promise<void> {
  const kv = createClient(KV, transport);
  const stop = new AbortController();
  const responses = createClient(BrowserWatch, transport).watch({
    creates: [
      { key: bytes(`${prefix}/watched`), watchId: 1n },
      { key: bytes(`${prefix}/other`), watchId: 2n, prevKv: true },
    ],
  }, { signal: stop.signal });
  let created = 0;
  const seen: string[] = [];
  try {
    for await (const { message } of responses) {
      if (message.case !== "response") continue;
      if (message.value.created && ++created === 2) {
        await kv.put({ key: bytes(`${prefix}/watched`), value: bytes("first") });
        await kv.put({ key: bytes(`${prefix}/other`), value: bytes("second") });
        await kv.deleteRange({ key: bytes(`${prefix}/other`) });
      }
      for (const event of message.value.events) {
        const name = text(event.kv!.key).slice(prefix.length + 1);
        seen.push(
          event.type === Event_EventType.DELETE
            ? `${message.value.watchId}: delete ${name}, was ${text(event.prevKv!.value)}`
            : `${message.value.watchId}: put ${name} ${text(event.kv!.value)}`,
        );
      }
      if (seen.length === 3) stop.abort();
    }
  } catch (reason) {
    if (!stop.signal.aborted) throw reason;
  }
  const expected = ["1: put watched first", "2: put other second", "2: delete other, was second"];
  check(seen.sort().join("; ") === expected.sort().join("; "), `watched ${seen.join("; ")}`);
}

async function endsWithItsWatchers(transport: Transport, prefix: string): Promise<void> {
  const responses = createClient(BrowserWatch, transport).watch({
    creates: [{ key: bytes(prefix), startRevision: -1n }],
  });
  const reasons: string[] = [];
  for await (const { message } of responses) {
    if (message.case === "response") reasons.push(message.value.cancelReason);
  }
  check(reasons.join() === "etcdserver: mvcc: required revision has been compacted", `canceled: ${reasons.join()}`);
}

async function beats(transport: Transport, prefix: string): Promise<void> {
  const stop = new AbortController();
  const startMs = performance.now();
  const timer = setTimeout(() => stop.abort(), HEARTBEAT_LIMIT_MS);
  const responses = createClient(BrowserWatch, transport).watch(
    { creates: [{ key: bytes(`${prefix}/silent`) }] },
    { signal: stop.signal },
  );
  for await (const { message } of responses) {
    if (message.case !== "heartbeat") continue;
    check(message.value.revision > 1n, `a heartbeat at revision ${message.value.revision}`);
    check(performance.now() - startMs < HEARTBEAT_LIMIT_MS, "a late heartbeat");
    break;
  }
  clearTimeout(timer);
  // Leaving the loop alone would leave the connection open.
  stop.abort();
}

async function keepsALeaseAlive(transport: Transport, prefix: string): Promise<void> {
  const kv = createClient(KV, transport);
  const { ID, TTL } = await createClient(Lease, transport).leaseGrant({ TTL: LEASE_TTL });
  const key = bytes(`${prefix}/leased`);
  await kv.put({ key, value: bytes("x"), lease: ID });
  const lifetimeMs = Number(TTL) * 1000;
  const untilMs = performance.now() + 2 * lifetimeMs;
  while (performance.now() < untilMs) {
    const renewed = await createClient(BrowserLease, transport).keepAlive({ ID });
    check(renewed.ID === ID && renewed.TTL === TTL, `renewed to ${renewed.TTL} s`);
    check((await kv.range({ key })).count === 1n, "the key of a renewed lease is gone");
    await pause(lifetimeMs / 10);
  }
  const goneMs = performance.now() + 4 * lifetimeMs;
  while ((await kv.range({ key })).count === 1n) {
    check(performance.now() < goneMs, "the key outlives its lease");
    await pause(250);
  }
  const late = await createClient(BrowserLease, transport).keepAlive({ ID });
  check(late.TTL === 0n, "a lease that has expired was renewed");
}

/** With HTTP/1.1 a browser has six connections to an origin, and the put would wait for ever behind ten streams. */
async function watchesMuchAtOnce(transport: Transport, prefix: string): Promise<void> {
  const key = bytes(`${prefix}/many`);
  const stop = new AbortController();
  let seen = 0;
  const watches = Array.from({ length: 10 }, async () => {
    const responses = createClient(BrowserWatch, transport).watch({ creates: [{ key }] }, { signal: stop.signal });
    for await (const { message } of responses) {
      if (message.case !== "response") continue;
      if (message.value.created && ++seen === 10) await createClient(KV, transport).put({ key, value: bytes("x") });
      if (message.value.events.length > 0) return;
    }
  });
  const late = pause(HEARTBEAT_LIMIT_MS).then(() => check(false, `${seen} of 10 streams are open, and a put waits`));
  await Promise.race([Promise.all(watches), late]);
  stop.abort();
}

const PROTOCOLS: Readonly<Record<string, Transport>> = {
  "Connect, JSON": createConnectTransport({ baseUrl }),
  "Connect, protobuf": createConnectTransport({ baseUrl, useBinaryFormat: true }),
  "gRPC-Web": createGrpcWebTransport({ baseUrl }),
};

type Step = readonly [name: string, run: (transport: Transport, prefix: string) => Promise<void>];

/** Sequences that run beside each other: a browser opens six connections to an origin, and an open stream takes one. */
const SEQUENCES: readonly (readonly Step[])[] = [
  [
    ["puts and ranges", putsAndRanges],
    ["fails with etcd's code and text", failsAsEtcd],
    ["watches two keys on one stream", watches],
    ["ends a watch whose watchers are canceled", endsWithItsWatchers],
  ],
  [["gets a heartbeat in silence", beats]],
  [["keeps a lease alive, and lets it expire", keepsALeaseAlive]],
  // Browsers speak HTTP/2 only over TLS.
  baseUrl.startsWith("https") ? [["watches ten times at once", watchesMuchAtOnce]] : [],
];

async function run(): Promise<string[]> {
  const lines: string[] = [];
  // The same page runs over HTTP and over HTTPS at the same time.
  const own = new URL(baseUrl).port;
  for (const [index, [protocol, transport]] of Object.entries(PROTOCOLS).entries()) {
    await Promise.all(SEQUENCES.map(async (sequence) => {
      for (const [name, step] of sequence) {
        const outcome = await step(transport, `page${own}-${index}`).then(
          () => "ok    ",
          (reason) => `FAILED ${reason}`,
        );
        lines.push(`${outcome} ${protocol}: ${name}`);
      }
    }));
  }
  return lines;
}

/** A put of a key below "foreign/": what a page can send to any server without being asked for permission first. */
function blindPut(name: string): string {
  return JSON.stringify({ key: btoa(`foreign/${name}`), value: btoa("x") });
}

const BLIND_WRITES: Readonly<Record<string, () => Promise<unknown>>> = {
  "a POST of plain text": () =>
    fetch(`${baseUrl}/v3/kv/put`, {
      method: "POST",
      mode: "no-cors",
      headers: { "content-type": "text/plain" },
      body: blindPut("post"),
    }),
  "a beacon": async () => navigator.sendBeacon(`${baseUrl}/v3/kv/put`, blindPut("beacon")),
  "a form": async () => {
    const frame = document.createElement("iframe");
    frame.name = "answer";
    const form = document.createElement("form");
    Object.assign(form, { method: "post", enctype: "text/plain", target: "answer", action: `${baseUrl}/v3/kv/put` });
    const field = document.createElement("input");
    // The browser sends "name=value": here that is base64's own "=".
    [field.name, field.value] = blindPut("form").split("=", 2).map((part, index) => index === 0 ? part : `=${part}"}`);
    form.append(field);
    document.body.append(frame, form);
    const hasResponded = new Promise((resolve) => frame.addEventListener("load", resolve));
    form.submit();
    await hasResponded;
  },
};

/** The rules of CORS do not hold for a WebSocket: a page may read whatever one brings. */
function opensWebSocket(): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = new WebSocket(`${baseUrl.replace("http", "ws")}/v3/watch`);
    socket.onopen = () => {
      resolve(true);
      socket.close();
    };
    socket.onerror = () => resolve(false);
  });
}

/** A page whose origin is not on the list must learn nothing, and write nothing: whether it did is for others to look at. */
async function runForeign(): Promise<string[]> {
  const lines: string[] = [];
  for (const [protocol, transport] of Object.entries(PROTOCOLS)) {
    const answer = await createClient(KV, transport).range({ key: bytes("a") }).then(() => true, () => false);
    lines.push(`${answer ? "FAILED" : "ok    "} ${protocol}: a page of a foreign origin is not served`);
  }
  lines.push(`${await opensWebSocket() ? "FAILED" : "ok    "} a page of a foreign origin gets no WebSocket`);
  for (const [name, write] of Object.entries(BLIND_WRITES)) {
    const outcome = await write().then(() => "sent", () => "not sent");
    lines.push(`ok     ${name} of a foreign page: ${outcome}`);
  }
  return lines;
}

const lines = await (parameters.has("foreign") ? runForeign() : run())
  .catch((reason) => [`FAILED ${reason}`]);
await fetch("/result", { method: "POST", body: JSON.stringify(lines) });
