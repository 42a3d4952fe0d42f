/** What an operator's commands cost: `top` beside a load, and each command on a million keys. */
import { connect } from "../../src/client/grpc/mod.ts";
import { Inspect } from "../../src/client/messages/mod.ts";
import { delay } from "../harness/until.ts";
import type { Server } from "../interop/process.ts";
import { execute } from "../processes/execute.ts";
import { bound, type FigureDefinition, type Group, type Row, type Scale } from "./definitions.ts";
import { callLightly, type LightMethod } from "./light_client.ts";
import { type Figures, threadMicroseconds } from "./measure.ts";

const PAIR_COUNT = 7;
const KEYS_PER_TXN = 1000;
const FOLDER_COUNT = 100;
/** `top` finishes its measurement after its client has left. */
const MEASUREMENT_MS = 2100;

const COMMANDS: Record<string, (revision: number) => string> = {
  top: () => "top",
  space: () => "space",
  spaceOfKeys: () => "space --recursive",
  locks: () => "locks",
  leases: () => "leases",
  history: () => "history /data/1/1 --diff",
  rollback: (revision) => `rollback --prefix /data/0/ --to-revision ${revision} --only-missing --yes`,
  status: () => "status",
  doctor: () => "doctor",
};

const ratio = (title: string): FigureDefinition => ({ title, unit: "", digits: 3, bar: bound(1.05) });

export const INSPECTION_ROWS: Row[] = [
  {
    name: "inspection-top",
    title: "CPU time while top runs, relative to that without",
    figures: { Range: ratio("get"), Put: ratio("put") },
  },
  {
    name: "inspection-commands",
    title: "a million keys, of which a hundredth are deleted",
    isOptIn: true,
    figures: Object.fromEntries(Object.keys(COMMANDS).map((name) => [name, { title: name, unit: "s", digits: 2 }])),
  },
];

export const INSPECTION_GROUPS: Group[] = [
  {
    rows: ["inspection-top"],
    once: false,
    isOursAlone: true,
    run: async (server, { rangeTotal, putTotal }) => ({
      "inspection-top": {
        Range: await costOfTop(server, "Range", rangeTotal),
        Put: await costOfTop(server, "Put", putTotal),
      },
    }),
  },
  {
    rows: ["inspection-commands"],
    once: true,
    isOursAlone: true,
    flags: () => Promise.resolve([`--max-txn-ops=${KEYS_PER_TXN}`]),
    run: async (server, scale) => ({ "inspection-commands": await timeCommands(server, scale) }),
  },
];

/** The median ratio of loads that alternate. */
async function costOfTop(server: Server, method: LightMethod, total: number): Promise<number> {
  using client = connect(server.endpoint);
  const target = { port: Number(server.endpoint.split(":")[1]), isTls: false };
  const measure = async (): Promise<number> => {
    const before = threadMicroseconds(server.pid);
    await callLightly(target, method, total);
    return threadMicroseconds(server.pid) - before;
  };
  await measure();
  const ratios: number[] = [];
  for (let i = 0; i < PAIR_COUNT; i++) {
    const alone = await measure();
    const stop = new AbortController();
    const looking = Array.fromAsync(client.stream(Inspect.top, {}, { signal: stop.signal })).catch((error) => {
      if (!stop.signal.aborted) throw error;
    });
    ratios.push(await measure() / alone);
    stop.abort();
    await Promise.all([looking, delay(MEASUREMENT_MS)]);
  }
  return ratios.sort((a, b) => a - b)[PAIR_COUNT >> 1];
}

async function timeCommands(server: Server, { largeKeys }: Scale): Promise<Figures> {
  using client = connect(server.endpoint);
  for (let first = 0; first < largeKeys; first += KEYS_PER_TXN) {
    await client.txn().do((operations) => {
      for (let i = first; i < first + KEYS_PER_TXN; i++) operations.put(`/data/${i % FOLDER_COUNT}/${i}`, `value ${i}`);
    }).commit();
  }
  const revision = await client.put("/data/1/1", "changed");
  await client.deleteAll("/data/0/");
  const [program, ...words] = server.command.split(/\s+/);
  const seconds: Figures = {};
  for (const [name, commandOf] of Object.entries(COMMANDS)) {
    const args = [...words, ...commandOf(revision).split(" "), `--endpoints=${server.endpoint}`];
    const startMs = performance.now();
    const { code, stderr } = await execute(program, args, { timeoutMs: 120_000 });
    if (code !== 0) throw new Error(`${name} failed: ${stderr}`);
    seconds[name] = (performance.now() - startMs) / 1000;
  }
  return seconds;
}
