/** CPU time of all threads from the launch of a process until it reports that it is ready. The programs take turns. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CODE_OPTIONS } from "../../src/build/executable.ts";
import { builtCheckoutOf, LAST_RELEASE } from "../drill/site/programs.ts";
import { etcdCommand, type Server } from "../interop/process.ts";
import { executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { type Group, latency, type Row } from "./definitions.ts";
import type { Figures } from "./measure.ts";

/** Keelson and etcd log this once they serve clients. */
const READY = "notifying init daemon";
/** Starts of each program in a round, of which the mean counts. */
const START_COUNT = 3;

const TITLES = {
  "start-first": "first start",
  "start-again": "restart",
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
    const directory = dirname(server.dataDirectory), secretFile = join(directory, "secret");
    const ours = { cpu: server.command, release: reference ?? join(builtCheckoutOf(LAST_RELEASE), "dist", "keelson") };
    const [program, ...words] = server.command.split(/\s+/);
    writeFileSync(secretFile, (await executeOrThrow(program, [...words, "secret", "new"])).stdout, { mode: 0o600 });
    const all = { ...ours, etcd: etcdCommand(), empty: await buildEmpty(directory) };
    const plain = await compare(server, all, urlFlags("http", server.port));
    const secure = await compare(server, ours, [...urlFlags("https", server.port), "--secret-file", secretFile]);
    return Object.fromEntries(Object.keys(TITLES).map((name, i) => [name, [...plain, ...secure][i]]));
  },
}];

/** The figures of the first start, and those of a restart. */
async function compare(server: Server, commands: Record<string, string>, flags: string[]): Promise<Figures[]> {
  const starts: Record<string, number>[] = [{}, {}];
  for (let i = 0; i < START_COUNT; i++) {
    for (const [name, command] of Object.entries(commands)) {
      rmSync(server.dataDirectory, { recursive: true, force: true });
      const words = [...command.split(/\s+/), "--data-dir", server.dataDirectory, ...flags];
      for (const means of starts) {
        means[name] = (means[name] ?? 0) + await startCpuMs(words, server.logPath) / START_COUNT;
      }
    }
  }
  return starts.map((means) => ({ ...means, ratio: means.cpu / means.release }));
}

/** The first thread's time includes that before a re-execution. The process's own counter has steps of 10 ms. */
async function startCpuMs(command: string[], logPath: string): Promise<number> {
  const started = new Process(logPath).launch(command);
  try {
    await started.logs(READY, { pollMs: 1 });
    started.signal("SIGSTOP");
    const threads = `/proc/${started.pid}/task`;
    return readdirSync(threads).reduce(
      (sum, id) => sum + parseInt(readFileSync(`${threads}/${id}/schedstat`, "utf8")) / 1e6,
      0,
    );
  } finally {
    started.signal("SIGCONT");
    await started.stop();
  }
}

function urlFlags(scheme: string, port: number): string[] {
  const client = `${scheme}://127.0.0.1:${port}`, peer = `${scheme}://127.0.0.1:${port + 1}`;
  return [
    ...["--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer],
    ...["--initial-advertise-peer-urls", peer, "--initial-cluster", `default=${peer}`],
  ];
}

async function buildEmpty(directory: string): Promise<string> {
  const path = join(directory, "empty");
  writeFileSync(`${path}.ts`, `console.log("${READY}"); setTimeout(() => {}, 60_000);`);
  await executeOrThrow(process.execPath, ["build", `${path}.ts`, "--compile", ...CODE_OPTIONS, `--outfile=${path}`]);
  return path;
}
