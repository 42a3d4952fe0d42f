/** CPU time of all threads from the launch of a process until it reports that it is ready. The programs take turns. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { builtCheckoutOf } from "../drill/site/programs.ts";
import { LAST_RELEASE } from "../runner/last_release.ts";
import { etcdCommand, type Server } from "../interop/process.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { type Group, latency, type Row } from "./definitions.ts";
import type { Figures } from "./measure.ts";
import { programOptions } from "../runner/mod.ts";

/** Keelson and etcd log this once they serve clients. */
const READY = "notifying init daemon";
/** Starts of each program in a round, of which the mean counts. */
const START_COUNT = 2;
/** The data is this many transactions of 100 puts, with values of 1,000 bytes. */
const TRANSACTION_COUNT = 30;

const TITLES = {
  "start-first": "first start",
  "start-again": "restart",
  "start-data": "restart with 3 MB of data",
  "start-secret-first": "first start with a secret",
  "start-secret-again": "restart with a secret",
};

export const START_ROWS: Row[] = Object.entries(TITLES).map(([name, title]) => ({
  name,
  title,
  figures: {
    cpu: latency("CPU time until ready"),
    release: latency("that of the release"),
    ratio: { title: "their ratio", unit: "", digits: 2 },
    ...!name.includes("secret") && { etcd: latency("that of etcd"), empty: latency("an empty Bun executable") },
  },
}));

export const START_GROUPS: Group[] = [{
  rows: Object.keys(TITLES),
  once: false,
  isOursAlone: true,
  async run(server, _scale, _wanted, reference) {
    await server.stop();
    const directory = dirname(server.dataDirectory);
    const secretFile = join(directory, "secret");
    const ours = { cpu: server.command, release: reference ?? join(builtCheckoutOf(LAST_RELEASE), "dist", "keelson") };
    const [program, ...words] = server.command.split(/\s+/);
    writeFileSync(secretFile, (await executeOrThrow(program, [...words, "secret", "new"])).stdout, { mode: 0o600 });
    const all = { ...ours, etcd: etcdCommand(), empty: await buildEmpty(directory) };
    const plain = await compare(server, all, urlFlags("http", server.port), ["stop", "fill", "stop"]);
    const secretFlags = [...urlFlags("https", server.port), "--secret-file", secretFile];
    const secure = await compare(server, ours, secretFlags, ["stop", "stop"]);
    return Object.fromEntries(Object.keys(TITLES).map((name, i) => [name, [...plain, ...secure][i]]));
  },
}];

/** Measures successive starts on one directory. `steps` says what follows each. */
async function compare(
  server: Server,
  commands: Record<string, string>,
  flags: string[],
  steps: ("stop" | "fill")[],
): Promise<Figures[]> {
  const starts: Record<string, number>[] = steps.map(() => ({}));
  for (let i = 0; i < START_COUNT; i++) {
    for (const [name, command] of Object.entries(commands)) {
      rmSync(server.dataDirectory, { recursive: true, force: true });
      const words = [...command.split(/\s+/), "--data-dir", server.dataDirectory, ...flags];
      for (const [step, means] of starts.entries()) {
        const use = steps[step] === "fill" && name !== "empty" ? () => fill(server.port) : undefined;
        means[name] = (means[name] ?? 0) + await startCpuMs(words, server.logPath, use) / START_COUNT;
      }
    }
  }
  return starts.map((means) => ({ ...means, ratio: means.cpu / means.release }));
}

/** The first thread's time includes that before a re-execution. The process's own counter has steps of 10 ms. */
async function startCpuMs(command: string[], logPath: string, use?: () => Promise<void>): Promise<number> {
  const started = new Process(logPath).launch(command);
  try {
    await started.logs(READY, { pollMs: 1 });
    started.signal("SIGSTOP");
    const threads = `/proc/${started.pid}/task`;
    const cpuMs = readdirSync(threads).reduce(
      (sum, id) => sum + parseInt(readFileSync(`${threads}/${id}/schedstat`, "utf8")) / 1e6,
      0,
    );
    started.signal("SIGCONT");
    await use?.();
    return cpuMs;
  } finally {
    started.signal("SIGCONT");
    await started.stop();
  }
}

async function fill(port: number): Promise<void> {
  for (let i = 0; i < TRANSACTION_COUNT; i++) {
    const success = Array.from({ length: 100 }, (_, j) => ({
      request_put: { key: btoa(`${i}/${j}`), value: randomBytes(1000).toString("base64") },
    }));
    const body = JSON.stringify({ success });
    const response = await fetch(`http://127.0.0.1:${port}/v3/kv/txn`, { method: "POST", body, keepalive: false });
    const text = await response.text();
    if (!response.ok) throw new Error(`failed to write the data: ${text}`);
  }
}

function urlFlags(scheme: string, port: number): string[] {
  const client = `${scheme}://127.0.0.1:${port}`;
  const peer = `${scheme}://127.0.0.1:${port + 1}`;
  return [
    ...["--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer],
    ...["--initial-advertise-peer-urls", peer, "--initial-cluster", `default=${peer}`],
  ];
}

async function buildEmpty(directory: string): Promise<string> {
  const path = join(directory, "empty");
  writeFileSync(`${path}.ts`, `console.log("${READY}"); setTimeout(() => {}, 60_000);`);
  await executeOrThrow(process.execPath, ["build", `${path}.ts`, ...programOptions(), `--outfile=${path}`]);
  return path;
}
