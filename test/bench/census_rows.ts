/**
 * What one `keelson clients` costs, with 1,000 idle connections and with ten times as many. Each has a loopback address
 * of its own, so that none share a row. The ordinary rows show the cost while nobody runs the command.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { concatBytes } from "../../src/base/bytes.ts";
import { attempt } from "../../src/base/errors/attempt.ts";
import { CLIENT_PREFACE, FrameType } from "../../src/transport/rpc/common/mod.ts";
import type { Server } from "../interop/process.ts";
import { frame } from "../processes/connection.ts";
import type { FigureDefinition, Group, Row } from "./definitions.ts";
import { type Figures, median, memory, settledMemory, threadMicroseconds } from "./measure.ts";

const RUN_COUNT = 5;
/** The connections that are opened at once. More would overflow the listener's backlog. */
const OPENING_COUNT = 100;
const COMMAND_MS_MAX = 60_000;
const SAMPLE_MS = 2;

const FIGURES: Record<string, FigureDefinition> = {
  connections: { title: "connections", unit: "", digits: 0 },
  time: { title: "the whole command", unit: "ms", digits: 0 },
  cpu: { title: "the member's CPU time", unit: "ms", digits: 1 },
  growth: { title: "the member's peak growth", unit: "MB", digits: 1 },
  command: { title: "the command's peak memory", unit: "MB", digits: 0 },
};

export const CENSUS_ROWS: Row[] = [
  { name: "clients-listed", title: "one `keelson clients`", figures: FIGURES },
  { name: "clients-listed-large", title: "the same at ten times the size", figures: FIGURES },
];

export const CENSUS_GROUPS: Group[] = CENSUS_ROWS.map(({ name }, i) => ({
  rows: [name],
  once: true,
  isOursAlone: true,
  run: async (server, { listedConnections }) => ({ [name]: await measure(server, listedConnections * 10 ** i) }),
}));

async function measure(server: Server, connections: number): Promise<Figures> {
  const sockets: Socket[] = [];
  try {
    while (sockets.length < connections) {
      const length = Math.min(OPENING_COUNT, connections - sockets.length);
      await Promise.all(Array.from({ length }, () => once(open(server, sockets), "data")));
    }
    await settledMemory(server);
    const runs: Figures[] = [];
    for (let i = 0; i < RUN_COUNT; i++) runs.push(await runCommand(server, connections));
    const all = (figure: string): number[] => runs.map((run) => run[figure]);
    const [time, cpu, command] = ["time", "cpu", "command"].map((figure) => median(all(figure)));
    // Later runs reuse the memory that the first one has taken, so their median would hide it.
    return { connections, time, cpu, growth: Math.max(...all("growth")), command };
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

/** Opens an HTTP/2 connection, and adds it to `sockets`. */
function open(server: Server, sockets: Socket[]): Socket {
  const localAddress = `127.1.${Math.floor(sockets.length / 250)}.${1 + sockets.length % 250}`;
  const socket = connect({ host: "127.0.0.1", port: Number(server.endpoint.split(":")[1]), localAddress });
  // A connection that is lost later shows in the command's count.
  socket.on("error", () => {}).write(concatBytes([CLIENT_PREFACE, frame(FrameType.SETTINGS, 0, 0, new Uint8Array())]));
  sockets.push(socket);
  return socket;
}

async function runCommand({ command, endpoint, pid }: Server, connections: number): Promise<Figures> {
  // This resets the peak of the member's resident memory.
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
  const before = { rss: memory(pid).rssMegabytes, cpu: threadMicroseconds(pid), ms: performance.now() };
  const words = [...command.split(/\s+/), "clients", "-w", "json", `--endpoints=${endpoint}`];
  const child = Bun.spawn(words, { stdout: "pipe", stderr: "pipe", timeout: COMMAND_MS_MAX });
  // The kernel's figure for an ended child is at least the size of its parent, so the peak is sampled instead.
  let commandPeak = 0;
  const sample = () => commandPeak = attempt(() => memory(child.pid).peakMegabytes) || commandPeak;
  const sampler = setInterval(sample, SAMPLE_MS);
  const [output, errors] = await Promise.all([child.stdout, child.stderr].map((pipe) => new Response(pipe).text()));
  const code = await child.exited;
  clearInterval(sampler);
  const time = performance.now() - before.ms;
  const cpu = (threadMicroseconds(pid) - before.cpu) / 1000;
  if (code !== 0) throw new Error(`clients failed: ${errors}`);
  const listing = JSON.parse(output) as { connections: { count: number }[]; omittedCount: number };
  const foundCount = listing.connections.reduce((sum, { count }) => sum + count, listing.omittedCount);
  if (foundCount < connections) throw new Error(`clients found ${foundCount} of ${connections} connections`);
  return { time, cpu, growth: memory(pid).peakMegabytes - before.rss, command: commandPeak };
}
