/** What the runtime measures of itself, as profiles. Bun and Deno both have the inspector of Node.js. */

import { type Profiler, Session } from "node:inspector/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapSnapshot } from "node:v8";
import { type Frame, ProfileWriter } from "./profile.ts";

/** Between two looks at what the CPU does. */
const SAMPLE_MICROSECONDS = 5000;
/** Names of classes are short; what is longer is the text of a program. */
const NAME_LENGTH_MAX = 100;

/** Where the time of the CPU goes, for so long. Resolves early, with what there is, once `signal` says so. */
export async function recordProcessor(durationMs: number, signal: AbortSignal): Promise<Uint8Array<ArrayBuffer>> {
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: SAMPLE_MICROSECONDS });
    const timeMs = Date.now();
    await session.post("Profiler.start");
    await sleep(durationMs, undefined, { signal }).catch(() => {});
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

/** What takes memory, by class. Nothing else runs while the runtime looks, a second or more where there is much. */
export async function recordHeap(): Promise<Uint8Array<ArrayBuffer>> {
  const timeMs = Date.now();
  const pieces: string[] = [];
  for await (const piece of getHeapSnapshot().setEncoding("utf8")) pieces.push(piece as string);
  const { snapshot: { meta }, nodes, strings } = JSON.parse(pieces.join("")) as HeapSnapshot;
  const [type, name, size] = ["type", "name", "self_size"].map((field) => meta.node_fields.indexOf(field));
  const classes = new Map<string, [count: number, size: number]>();
  for (let i = 0; i < nodes.length; i += meta.node_fields.length) {
    // The name of a text is the text itself, which may be a client's secret.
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
