/** The row of the console: what somebody who looks costs those who write. etcd has none. */
import type { Server } from "../interop/process.ts";
import type { Group, Row } from "./definitions.ts";
import { benchmark, type Figures } from "./measure.ts";

export const CONSOLE_ROWS: Row[] = [{
  name: "console",
  title: "put, 100 clients, while a console is open",
  figures: {
    ratio: {
      title: "throughput, of that without",
      unit: "x",
      digits: 3,
      bar: { kind: "value", least: 0.99 },
    },
  },
}];

/** Pairs of measurements, in alternating order: what the machine does meanwhile falls on both alike. */
const PAIRS = 4;

export const CONSOLE_GROUPS: Group[] = [{
  rows: ["console"],
  once: false,
  async run(server, scale): Promise<Record<string, Figures>> {
    if (server.kind === "etcd") return {};
    const puts = async (total: number) => {
      const shape = ["--val-size", "256", "--key-space-size", "100000", "--total", String(total)];
      return (await benchmark(server, ["--clients", "100", "--conns", "10", "put", ...shape])).throughput!;
    };
    const watched = async () => {
      const close = await openOverview(server);
      try {
        return await puts(scale.putTotal);
      } finally {
        close();
      }
    };
    await puts(scale.warmUpTotal);
    let withSeconds = 0;
    let withoutSeconds = 0;
    for (let pair = 0; pair < PAIRS; pair++) {
      if (pair % 2 === 0) withSeconds += 1 / await watched();
      withoutSeconds += 1 / await puts(scale.putTotal);
      if (pair % 2 === 1) withSeconds += 1 / await watched();
    }
    return { console: { ratio: withoutSeconds / withSeconds } };
  },
}];

/** Reads the stream that the console's pages have open all the time. Returns what ends it. */
async function openOverview({ url }: Server): Promise<() => void> {
  const closed = new AbortController();
  const response = await fetch(`${url}/keelson.v1.Inspect/Overview`, {
    method: "POST",
    headers: { "content-type": "application/connect+json" },
    // An empty request behind its flags and size.
    body: Uint8Array.of(0, 0, 0, 0, 2, 0x7b, 0x7d),
    signal: closed.signal,
  });
  if (!response.ok) throw new Error(`the overview was answered ${response.status}`);
  response.body!.pipeTo(new WritableStream()).catch(() => {});
  return () => closed.abort();
}
