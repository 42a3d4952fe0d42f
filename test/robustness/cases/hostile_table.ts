/**
 * Clients that flood, never read, trickle or stay silent, over every protocol of the client port. Each row is one try
 * on a fresh member, and measures the growth of the process and the latency of a well-behaved client. `--long` gives
 * every request rows of its own, which takes an hour, and KEELSON_ROWS selects rows by a regular expression.  A member
 * has 20,000 keys. The hostile connections share one address. The well-behaved client has another; it sends a put and a
 * linearizable read, and pauses for 5 ms. It and the member run at a higher priority than the hostile client. The case
 * fails if one of its calls does, or if a measurement is far from that of the same members before the attack.
 */
import process from "node:process";
import { delay } from "../../harness/until.ts";
import { type Case, check } from "../context.ts";
import { type Scenario, scenarios } from "../hostile/scenarios.ts";
import { Subjects } from "../hostile/subject.ts";
import { faultsOf, megabytes, nameOf, type Row, summaryOf, tableOf } from "../hostile/table.ts";

const WARM_UP_MS = 300;
/** The quiet calls of all rows are pooled: one row has too few for a stable 99th percentile. */
const QUIET_MS = 500;
const ATTACK_MS = 3000;

export const hostileTable: Case = {
  name: "hostile_table",
  about: "clients that flood, never read, trickle or stay silent, over every protocol: one table",
  // The member runs at a higher priority, which would starve another case.
  isTimed: true,
  async run(context) {
    const { isLong } = context.settings;
    const filter = process.env["KEELSON_ROWS"];
    const subjects = await Subjects.create(context);
    const rows: Row[] = [];
    const quietCallsMs: number[] = [];
    for (const scenario of scenarios(isLong)) {
      if (filter !== undefined && !new RegExp(filter).test(nameOf(scenario))) continue;
      const row = await measure(subjects, scenario, quietCallsMs);
      console.log(`${nameOf(row)}: ${megabytes(row.growthSize)}, ${row.p99Ms.toFixed(1)} ms`);
      rows.push(row);
    }
    check(rows.length > 0, `no row matches KEELSON_ROWS=${filter}`);
    const quietMs = p99Of(quietCallsMs);
    const table = tableOf(rows, quietMs);
    console.log(`\n${table}`);
    const faults = rows.flatMap((row) => faultsOf(row, quietMs));
    check(faults.length === 0, `${faults.length} figures are far off:\n${faults.join("\n")}`);
    return summaryOf(rows, quietMs);
  },
};

async function measure(subjects: Subjects, scenario: Scenario, quietCallsMs: number[]): Promise<Row> {
  const { protocol, client, request, isTls, attack, conversations } = scenario;
  const { server, tlsPort, bystander } = await subjects.start();
  const callsWithin = async (ms: number): Promise<readonly number[]> => {
    await delay(ms);
    return await bystander.lap().catch((error: Error) => {
      throw new Error(`${nameOf(scenario)}: ${error.message}`);
    });
  };
  await callsWithin(WARM_UP_MS);
  quietCallsMs.push(...await callsWithin(QUIET_MS));
  server.resetMemoryPeak();
  const startSize = server.memory().now;
  let isOver = false;
  const attacking = attack({ port: isTls ? tlsPort : server.port, isTls }, conversations, () => isOver);
  const [callsMs] = await Promise.all([callsWithin(ATTACK_MS).finally(() => isOver = true), attacking]);
  check(server.isRunning, `${nameOf(scenario)}: the process has ended`);
  const growthSize = server.memory().peak - startSize;
  await server.stop("SIGKILL");
  return { protocol, client, request, growthSize, p99Ms: p99Of(callsMs) };
}

function p99Of(callsMs: readonly number[]): number {
  return callsMs.toSorted((a, b) => a - b)[Math.floor(callsMs.length * 0.99)]!;
}
