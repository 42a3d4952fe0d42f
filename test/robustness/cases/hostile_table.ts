/**
 * Every door of the client port, and every method behind it, against clients that ask and never read, that ask for all they
 * can get, that trickle, and that say nothing. For each kind the case measures what the process holds at most, and how long
 * a well-behaved client waits meanwhile. It prints one table, and fails where a row passes a bound. docs/hostile-clients.md
 * has the table, too: `--write-docs` renews it, and without that the case checks that no row is missing there.
 */
import { readFileSync } from "node:fs";
import type { Lap } from "../bystander_process.ts";
import { type Case, check } from "../context.ts";
import { type Attack, connectSilently, sendMuch, sendUnread, type Target, trickle } from "../hostile/clients.ts";
import { type Conversation, DOORS } from "../hostile/doors.ts";
import { costlyRequests } from "../hostile/requests.ts";
import { type Subject, Subjects } from "../hostile/subject.ts";
import { faultsOf, HEAD, keepPage, lineOf, type Row } from "../hostile/table.ts";
import { delay } from "../server.ts";
import { together } from "../sockets.ts";

const ATTACKS: readonly (readonly [client: string, Attack])[] = [
  ["asks and never reads", sendUnread],
  ["asks without end", sendMuch],
];
const SILENT_CLIENTS = 10_000;
/** Puts, and as many reads: three laps have 600 calls, of which six take longer than the 99th percentile. */
const PUTS_PER_LAP = 100;
const SETTLE_MS = 300;
const LOOK_SETTLE_MS = 30;
/** A member that serves only the well-behaved client works for less than this part of the time. */
const CALM_FRACTION = 0.2;
const CALM_WAIT_MS_MAX = 30_000;
const CONNECT_PAUSE_MS = 4;
/** A row within its bounds counts, however many tries it took. */
const TRIES_MAX = 3;

/** How long each request is tried, and how often the worst one is measured. */
const SIZE = { lookMs: 50, laps: 3 };
const SIZE_LONG = { lookMs: 300, laps: 7 };

export const hostileTable: Case = {
  name: "hostile_table",
  about: "every method on every door asked by clients that do not read, trickle or ask for too much: one table",
  async run(context) {
    const { isLong, writesDocs } = context.settings;
    const size = isLong ? SIZE_LONG : SIZE;
    const subjects = await Subjects.create(context);
    const requests = costlyRequests();
    const rows: Row[] = [];
    const add = async (measureRow: () => Promise<Row>): Promise<Row> => {
      let row = await measureRow();
      // The machine may do other things at the same time. A member that passes a bound does so every time.
      for (let i = 1; i < TRIES_MAX && faultsOf(row).length > 0; i++) row = await measureRow();
      rows.push(row);
      console.log(lineOf(row));
      return row;
    };
    console.log(HEAD);
    for (const door of DOORS) {
      const conversations = door.conversations(requests);
      for (const [client, attack] of ATTACKS) {
        const { worst } = await add(async () => ({
          ...{ door: door.name, client },
          ...await attackDoor(subjects, attack, conversations, false, size),
        }));
        if (attack !== sendUnread) continue;
        // What a request costs does not depend on how its bytes are carried, so the worst one speaks for the others.
        const kept = isLong ? conversations : conversations.filter(({ name }) => name === worst);
        await add(async () => ({
          ...{ door: `${door.name} over TLS`, client },
          ...await attackDoor(subjects, attack, kept, true, size),
        }));
      }
    }
    const conversations = DOORS.flatMap((door) => door.conversations(requests));
    const trickles: AttackAll = (target, isOver) =>
      together(conversations.length, async (i) => {
        // One after the other: hundreds of TLS handshakes at once would be another attack.
        await delay(i * CONNECT_PAUSE_MS);
        if (!isOver()) await trickle(target, conversations[i]!, isOver);
      });
    const saysNothing: AttackAll = async ({ port }, isOver) => {
      const close = await connectSilently(port, SILENT_CLIENTS);
      while (!isOver()) await delay(10);
      close();
    };
    for (const isTls of [false, true]) {
      const door = isTls ? "all over TLS" : "all", worst = "";
      await add(async () => ({
        ...{ door, client: "trickles", worst },
        ...await attackAll(subjects, isTls, size.laps, trickles),
      }));
      await add(async () => ({
        ...{ door, client: "says nothing", worst },
        ...await attackAll(subjects, isTls, 1, saysNothing),
      }));
    }
    keepPage(rows, writesDocs);
    const faults = rows.flatMap(faultsOf);
    check(faults.length === 0, `${faults.length} bounds are passed:\n${faults.join("\n")}`);
    return `${rows.length} rows, all within their bounds`;
  },
};

type AttackAll = (target: Target, isOver: () => boolean) => Promise<void>;
type Measured = Pick<Row, "heldSize" | "quietMs" | "attackedMs">;

/** A look at each request, then laps with the one that held up the well-behaved client most. */
async function attackDoor(
  subjects: Subjects,
  attack: Attack,
  conversations: readonly Conversation[],
  isTls: boolean,
  { lookMs, laps }: typeof SIZE,
): Promise<Measured & Pick<Row, "worst">> {
  const subject = await subjects.start();
  const target = targetOf(subject, isTls);
  const startSize = await restingSize(subject);
  let worst = conversations[0]!;
  let longestMs = 0;
  for (const conversation of conversations.length > 1 ? conversations : []) {
    const endMs = performance.now() + lookMs;
    await attack(target, conversation, () => performance.now() > endMs);
    check(subject.server.isRunning, `${conversation.name}: the process has ended`);
    await untilCalm(subject.server.pid, LOOK_SETTLE_MS);
    // Not the longest alone: any request may meet one garbage collection.
    const { callsMs } = await subject.bystander.lap();
    const lapMs = callsMs.toSorted((a, b) => b - a).slice(0, 3).reduce((sum, ms) => sum + ms, 0);
    if (lapMs <= longestMs) continue;
    longestMs = lapMs;
    worst = conversation;
  }
  const measured = await measure(subject, startSize, laps, (isOver) => attack(target, worst, isOver));
  return { ...measured, worst: worst.name };
}

async function attackAll(
  subjects: Subjects,
  isTls: boolean,
  laps: number,
  run: AttackAll,
): Promise<Measured> {
  const subject = await subjects.start();
  const startSize = await restingSize(subject);
  return await measure(subject, startSize, laps, (isOver) => run(targetOf(subject, isTls), isOver));
}

function targetOf({ server, tlsPort }: Subject, isTls: boolean): Target {
  return { port: isTls ? tlsPort : server.port, isTls };
}

/** Memory counts from here on. */
async function restingSize({ server }: Subject): Promise<number> {
  await delay(SETTLE_MS);
  server.resetMemoryPeak();
  return server.memory().now;
}

/** Laps without and with an attack, in turn. */
async function measure(
  { server, bystander }: Subject,
  startSize: number,
  laps: number,
  run: (isOver: () => boolean) => Promise<void>,
): Promise<Measured> {
  const quiet: Lap[] = [], attacked: Lap[] = [];
  for (let i = 0; i < laps; i++) {
    await untilCalm(server.pid, SETTLE_MS);
    await bystander.lap();
    quiet.push(await bystander.lap(PUTS_PER_LAP));
    let isOver = false;
    const attack = run(() => isOver);
    attacked.push(await bystander.lap(PUTS_PER_LAP));
    isOver = true;
    await attack;
  }
  const failure = [...quiet, ...attacked].flatMap(({ failures }) => failures)[0];
  check(failure === undefined, `the well-behaved client: ${failure}`);
  const heldSize = server.memory().peak - startSize;
  await server.stop("SIGKILL");
  return { heldSize, quietMs: p99Of(quiet), attackedMs: p99Of(attacked) };
}

/** Waits for the work that attacks have left behind. It would count for the next request, or for the quiet figure. */
async function untilCalm(pid: number, stepMs: number): Promise<void> {
  const workedMs = () => parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8")) / 1e6;
  for (let ms = 0; ms < CALM_WAIT_MS_MAX; ms += stepMs) {
    const beforeMs = workedMs();
    await delay(stepMs);
    if (workedMs() - beforeMs < CALM_FRACTION * stepMs) return;
  }
  check(false, `the member is still busy ${CALM_WAIT_MS_MAX} ms after an attack`);
}

function p99Of(laps: readonly Lap[]): number {
  const sorted = laps.flatMap(({ callsMs }) => callsMs).sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length * 0.99)]!;
}
