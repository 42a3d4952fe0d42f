/** Records CPU and heap profiles with Node.js's inspector and heap snapshot APIs, which both Bun and Deno provide. */

import { type Profiler, Session } from "node:inspector/promises";
import { getHeapSnapshot } from "node:v8";
import { pause } from "../../../io/system/clock/mod.ts";
import { type Frame, ProfileWriter } from "./profile.ts";

/** The sampling interval of a CPU profile. */
const SAMPLE_MICROSECONDS = 5000;
/** Names in a heap profile are truncated. Class names are short, so a longer name is source code. */
const NAME_LENGTH_MAX = 100;

/** Records a CPU profile for `durationMs`. If `signal` aborts, it resolves early with the samples so far. */
export async function recordProcessor(durationMs: number, signal: AbortSignal): Promise<Uint8Array<ArrayBuffer>> {
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: SAMPLE_MICROSECONDS });
    const timeMs = Date.now();
    await session.post("Profiler.start");
    await pause(durationMs, signal);
    const { profile } = await session.post("Profiler.stop");
    return processorProfile(profile, timeMs);
  } finally {
    session.disconnect();
  }
}

function processorProfile(profile: Profiler.Profile, timeMs: number): Uint8Array<ArrayBuffer> {
  const cpu = ["cpu", "nanoseconds"] as const;
  const period = SAMPLE_MICROSECONDS * 1000;
  const writer = new ProfileWriter({
    types: [["samples", "count"], cpu],
    timeMs,
    durationMs: (profile.endTime - profile.startTime) / 1000,
    period: [cpu, period],
  });
  const nodes = new Map(profile.nodes.map((node) => [node.id, node]));
  const write = (id: number, callers: readonly Frame[]): void => {
    const { callFrame, hitCount = 0, children = [] } = nodes.get(id)!;
    const { functionName, url, lineNumber } = callFrame;
    const frame = { name: functionName || "(anonymous)", file: url, line: Math.max(0, lineNumber + 1) };
    const stack = functionName === "(root)" ? callers : [frame, ...callers];
    const isWork = functionName !== "(idle)" && functionName !== "(root)";
    if (hitCount > 0 && isWork) writer.sample(stack, [hitCount, hitCount * period]);
    for (const child of children) write(child, stack);
  };
  write(profile.nodes[0].id, []);
  return writer.finish();
}

interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: string[]; readonly node_types: [string[]] } };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

/** Records heap usage by class. Taking the snapshot blocks the thread, for a second or more if the heap is large. */
export async function recordHeap(): Promise<Uint8Array<ArrayBuffer>> {
  const timeMs = Date.now();
  const pieces: string[] = [];
  for await (const piece of getHeapSnapshot().setEncoding("utf8")) pieces.push(piece as string);
  const { snapshot: { meta }, nodes, strings } = JSON.parse(pieces.join("")) as HeapSnapshot;
  const [type, name, size] = ["type", "name", "self_size"].map((field) => meta.node_fields.indexOf(field));
  const classes = new Map<string, [count: number, size: number]>();
  for (let i = 0; i < nodes.length; i += meta.node_fields.length) {
    // Only objects are reported by name. The name of a string is its content, which may be a client's secret.
    const kind = meta.node_types[0][nodes[i + type]];
    const isObject = kind === "object" || kind === "native" || kind === "closure";
    const key = isObject ? strings[nodes[i + name]].slice(0, NAME_LENGTH_MAX) || "(anonymous)" : `(${kind})`;
    const found = classes.get(key);
    if (found === undefined) classes.set(key, [1, nodes[i + size]]);
    else {
      found[0]++;
      found[1] += nodes[i + size];
    }
  }
  const space = ["inuse_space", "bytes"] as const;
  const writer = new ProfileWriter({ types: [["inuse_objects", "count"], space], timeMs, period: [space, 1] });
  for (const [name, values] of classes) writer.sample([{ name, file: "", line: 0 }], values);
  return writer.finish();
}
