/** docs/limits.md#memory: a greedy client fills the buffers in every way that it can, beside a modest one. */

import { KV, Watch } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { Call, Connection } from "./connection.ts";
import { keyOf, Parties, type Party } from "./parties.ts";
import { putOf, type Rig, times } from "./rig.ts";

const LIMIT = 4_000_000;
const LARGE_SIZE = 150_000;
/** A value so small that its responses are copies, which take memory until they are read. */
const VALUE_SIZE = 30_000;
/** What the manual allows beyond a limit: one request and one result, and the first bytes of each connection. */
const EXCESS_SIZE = 2 * LARGE_SIZE;
/** What a waiting request holds. Beyond a thousand, which take a quarter of the default limit, streams are refused. */
const WAITER_SIZE = 65_536;
const STALL_MS = 10_000;
const BLOCKED_MS = 5000;
/** A member looks for stalls once a second, and needs a look to begin the wait and one to end it. */
const NOTICE_MS = 3000;
/** A slow client moves a piece at this interval, which is more than the 16 KiB in 10 s of a stalled one. */
const PIECE_SIZE = 20_000;
const PIECE_MS = 3000;
const TRICKLE_SIZE = 1500;

type AnyCall = Pick<Call<unknown, unknown>, "stream" | "isOpen" | "isRefusedStream" | "error" | "startMs" | "endMs">;

interface Transfer {
  readonly call: AnyCall & { cancel(): void };
  move(size: number): void;
}

export async function buffers(rig: Rig): Promise<void> {
  const clientLimit = rig.random.chance(0.25) ? LIMIT / 4 : 0;
  const parties = new Parties(rig, rig.random.pick(["address", "address", "user", "tenant"] as const));
  await rig.start({ "max-buffered-bytes": LIMIT, "max-client-buffered-bytes": clientLimit });
  await parties.create();
  await new Buffers(rig, parties, clientLimit).run();
}

/** docs/limits.md#memory: the refusals that end a proxy's stall spare the waiting calls of other clients. */
export async function stalledNeighbor(rig: Rig): Promise<void> {
  const { site, random } = rig;
  await rig.start({ "max-buffered-bytes": LIMIT });
  const waitingCount = async () => (await rig.metrics())("buffer_waiting_calls");
  const uploadUntilWait = async (party: Party): Promise<Transfer[]> => {
    const transfers: Transfer[] = [];
    const countBefore = await waitingCount();
    do {
      transfers.push(...times(random.within(3, 5), () => begin("upload", rig.connect(party))));
      await site.sleep(50);
    } while (await waitingCount() === countBefore && transfers.length < 50);
    return transfers;
  };
  const stalled = await uploadUntilWait("greedy");
  const slow = await uploadUntilWait("modest");
  for (const endMs = site.nowMs + BLOCKED_MS + NOTICE_MS; site.nowMs < endMs; await site.sleep(PIECE_MS)) {
    for (const { move } of slow) move(PIECE_SIZE);
  }
  rig.check(stalled.some(({ call }) => call.isRefusedStream), "no request of a stalled burst is refused");
  for (const { call } of stalled) call.cancel();
  for (const { call, move } of slow) if (call.isOpen) move(LARGE_SIZE);
  await rig.eventually(
    "the end of the uploads",
    NOTICE_MS,
    () => Promise.resolve(slow.every(({ call }) => !call.isOpen)),
  );
  for (const { call: { error } } of slow) rig.check(!error, `an upload of another client fails: ${error?.message}`);
}

class Buffers {
  readonly #rig: Rig;
  readonly #parties: Parties;
  /** `--max-client-buffered-bytes`; 0: none. It applies to addresses and users, so a tenant can have it at each address. */
  readonly #clientLimit: number;

  constructor(rig: Rig, parties: Parties, clientLimit: number) {
    this.#rig = rig;
    this.#parties = parties;
    this.#clientLimit = clientLimit;
  }

  async run(): Promise<void> {
    const rig = this.#rig;
    await rig.served("a put", rig.admin.call(KV.put, putOf("/greedy/value", VALUE_SIZE)));
    const floods = [
      () => this.#watchers(),
      () => this.#openCalls(),
      () => this.#pausedWatchers(),
      () => this.#burst(),
      () => this.#transfers("upload", rig.random.chance(0.6)),
      () => this.#transfers("download", rig.random.chance(0.6)),
      () => this.#proxiedBurst(),
    ];
    for (const flood of times(4, () => floods.splice(rig.random.below(floods.length), 1)[0])) {
      await flood();
      await this.#parties.disconnect();
      const metric = await rig.metrics();
      rig.checkRange("the peak of the buffers", metric("buffered_peak_bytes"), 1, LIMIT + EXCESS_SIZE);
      rig.checkRange("the buffers when clients have left", metric("buffered_bytes"), 0, 100_000);
      rig.checkRange("waiting calls when clients have left", metric("buffer_waiting_calls"), 0, 0);
      rig.checkRange("the connections of the operator and the scrape", metric("client_connections"), 2, 2);
    }
  }

  async #watchers(): Promise<void> {
    const rig = this.#rig;
    const connections = await this.#connections(rig.random.within(1, 4));
    const refusedBefore = (await rig.metrics())("client_refusals_total");
    const fill = async (party: Party, on: readonly Connection[]): Promise<number> => {
      const calls = on.map((connection) => connection.open(Watch.watch));
      const key = keyOf(party, "k".repeat(10_000));
      for (let count = 0; count < LIMIT / key.length; count++) {
        const response = await rig.served("a watch request", calls[count % on.length].ask({ create_request: { key } }));
        if (response.canceled) return count;
      }
      return Infinity;
    };
    const count = await fill("greedy", connections);
    const metric = await rig.metrics();
    this.#checkHeld("watchers", metric("buffered_bytes"), 0.45, 0.55);
    rig.checkRange("counted refusals", metric("client_refusals_total") - refusedBefore, 1, 1);
    rig.checkRange("the buffers by client", metric("client_buffered_bytes") / metric("buffered_bytes"), 0.9, 1);
    rig.checkRange("the peak, of the present buffers", metric("buffered_peak_bytes") / metric("buffered_bytes"), 1, 99);
    await rig.served("a large call beside a client's watchers", connections[0].call(KV.txn, largeRequest("greedy")));
    const [, first] = await (await this.#parties.connect("greedy")).watch(keyOf("greedy"));
    rig.check(!(first instanceof EtcdError) && !first.canceled, "the first watcher of a connection is refused");
    const modest = await this.#checkModest();
    if (this.#sharesClientLimit) return;
    rig.checkRange("the watchers of a second client", await fill("modest", [modest]) / count, 0.25, 1.02);
  }

  async #openCalls(): Promise<void> {
    const rig = this.#rig;
    const connections = await this.#connections(rig.random.pick([1, 8]));
    const calls: AnyCall[] = [];
    const padding = "x".repeat(12_000);
    while (calls.length < LIMIT / padding.length && calls.every(({ isOpen }) => isOpen)) {
      calls.push(...times(8, (i) => connections[i % connections.length].open(Watch.watch, [["padding", padding]])));
      await rig.site.sleep(20);
    }
    const [low, high] = connections.length === 1 ? [0.27, 0.33] : [0.42, 0.55];
    this.#checkHeld(
      `the calls of ${connections.length} connections`,
      (await rig.metrics())("buffered_bytes"),
      low,
      high,
    );
    await this.#parties.connect("greedy");
    await this.#checkModest();
  }

  /** They may hold only their client's share, and lose nothing. */
  async #pausedWatchers(): Promise<void> {
    const rig = this.#rig;
    const connection = await this.#parties.connect("greedy", 1000);
    const eventCount = 8;
    const watches = await Promise.all(times(40, async () => (await connection.watch(keyOf("greedy", "event")))[0]));
    for (const { stream } of watches) stream.pause();
    for (let i = 0; i < eventCount; i++) {
      await rig.served("a put beside paused watchers", rig.admin.call(KV.put, putOf("/greedy/event", 12_000)));
    }
    this.#checkHeld("paused watchers", (await rig.metrics())("buffered_bytes"), 0, 2 / 3);
    await this.#parties.callAs("greedy", connection);
    await this.#checkModest();
    for (const { stream } of watches) stream.resume();
    const isComplete = (): boolean =>
      watches.every(({ responses }) => responses.flatMap(({ events }) => events).length === eventCount);
    await rig.eventually("the delivery of all events", 2000, () => Promise.resolve(isComplete()));
  }

  /** A client that connects directly only waits, whatever the size of its burst. */
  async #burst(): Promise<void> {
    const rig = this.#rig;
    const connections = await this.#connections(rig.random.pick([1, 3, 40]));
    const responses = times(40, async (i) => {
      for (const endMs = rig.site.nowMs + BLOCKED_MS;; await rig.site.sleep(50)) {
        const call = connections[i % connections.length].open(KV.txn);
        const response = await call.ask(largeRequest("greedy"), true);
        if (!call.isRefusedStream || rig.site.nowMs > endMs) return response;
      }
    }).map((response) => rig.served("a call of a burst", response, BLOCKED_MS / 2));
    await this.#checkModest();
    await Promise.all(responses);
  }

  /** More transfers than fit, which stall or only move slowly. A complete call of the same client waits behind them. */
  async #transfers(kind: "upload" | "download", isStalled: boolean): Promise<void> {
    const rig = this.#rig;
    const { site, random } = rig;
    const connections = await this.#connections(random.pick([1, 3]), 1000);
    const patient = await this.#parties.connect("greedy");
    // With a second call, the connection cannot be taken for a part of a proxy's burst.
    await patient.watch(keyOf("greedy"));
    const transfers: Transfer[] = [];
    const waitingCount = async () => (await rig.metrics())("buffer_waiting_calls");
    const fill = async (): Promise<void> => {
      do {
        transfers.push(...times(6, (i) => begin(kind, connections[i % connections.length])));
        await site.sleep(20);
      } while (await waitingCount() === 0 && transfers.length < 200);
    };
    await fill();
    if (kind === "upload") {
      const countBefore = await waitingCount();
      for (const { call } of transfers.splice(0, transfers.length / 3)) call.cancel();
      await site.sleep(20);
      rig.checkRange("waiting calls after the first have ended", await waitingCount(), 0, countBefore - 1);
      await fill();
    }
    const hasManyWaiters = await waitingCount() * WAITER_SIZE > (this.#clientLimit || LIMIT) / 4;
    const pieceSize = isStalled ? random.pick([0, TRICKLE_SIZE]) : PIECE_SIZE;
    this.#checkHeld(`${kind}s when calls begin to wait`, (await rig.metrics())("buffered_bytes"), 0.1, 2 / 3);
    await this.#checkModest();
    for (const connection of connections) await this.#parties.callAs("greedy", connection);
    const startMs = site.nowMs;
    const waiter = patient.open(KV.txn);
    const waited = waiter.ask(largeRequest("greedy"), true);
    const calls = [...transfers.map(({ call }) => call), waiter].filter(({ isOpen }) => isOpen);
    let movedMs = startMs;
    let lastWaitMs = startMs;
    let piecesMs = startMs - PIECE_MS / 2;
    for (let openCount = calls.length; openCount > 0 && site.nowMs < startMs + 3 * STALL_MS; await site.sleep(1000)) {
      if (pieceSize > 0 && site.nowMs >= piecesMs + PIECE_MS) {
        for (const { call, move } of transfers) if (call.isOpen) move(pieceSize);
        piecesMs = site.nowMs;
        if (!isStalled) movedMs = piecesMs;
      }
      if (site.nowMs - lastWaitMs < 1500 && (await rig.metrics())("buffer_waiting_calls") > 0) lastWaitMs = site.nowMs;
      const count = calls.filter(({ isOpen }) => isOpen).length;
      if (count < openCount) [openCount, movedMs] = [count, site.nowMs];
      rig.check(lastWaitMs - movedMs < STALL_MS + NOTICE_MS, `calls still wait behind stalled ${kind}s`);
    }
    for (const { error, endMs, isRefusedStream } of calls) {
      if (error === undefined || (isRefusedStream && hasManyWaiters && pieceSize > 0)) continue;
      rig.check(isStalled, `a slow ${kind} fails: ${error.message}`);
      const what = `the time until a stalled ${kind} ends with "${error.message}"`;
      const earliestMs = kind === "upload" && isRefusedStream ? BLOCKED_MS : STALL_MS;
      rig.checkRange(what, endMs - startMs, earliestMs - 1000, lastWaitMs - startMs + NOTICE_MS);
    }
    const metric = await rig.metrics();
    rig.check(calls.every(({ error }) => !error) || metric("client_refusals_total") > 0, "no refusal is counted");
    rig.check(isStalled || calls.every(({ isOpen }) => !isOpen), `slow ${kind}s do not complete`);
    if (!waiter.isOpen && !(waiter.isRefusedStream && hasManyWaiters)) {
      await rig.served(`a complete call behind ${kind}s`, waited);
    }
  }

  /** A proxy forwards pieces of all requests in turn, and none while one of them cannot be sent. */
  async #proxiedBurst(): Promise<void> {
    if (this.#clientLimit > 0 || this.#parties.kind !== "address") return await this.#burst();
    const rig = this.#rig;
    const { site, random } = rig;
    const fits = random.chance(0.5);
    const count = Math.floor((fits ? 0.43 : 0.6) * LIMIT / LARGE_SIZE);
    const connections = await this.#connections(random.pick([1, count]));
    const startMs = site.nowMs;
    const calls = times(count, (i) => connections[i % connections.length].open(KV.txn));
    const bytes = calls[0].bytesOf(largeRequest("greedy"));
    for (let offset = 0; offset < bytes.length; offset += PIECE_SIZE) {
      for (const call of calls) {
        call.stream.write(bytes.subarray(offset, offset + PIECE_SIZE), offset + PIECE_SIZE >= bytes.length);
        await site.until(STALL_MS, 20, () => Promise.resolve(!call.isOpen || call.stream.unsent.length === 0));
      }
    }
    await site.sleep(200);
    const servedCount = calls.filter(({ responses }) => responses.length > 0).length;
    rig.checkRange("the time of a proxy's burst", site.nowMs - startMs, 0, (fits ? 0 : BLOCKED_MS) + NOTICE_MS);
    rig.checkRange("the served part of a proxy's burst", servedCount * LARGE_SIZE / LIMIT, 0.39, 0.6);
    for (const { error, isRefusedStream, endMs } of calls) {
      if (error === undefined) continue;
      rig.check(!fits && isRefusedStream, `a request of a proxy's burst fails: ${error.message}`);
      rig.checkRange("the time until it is refused", endMs - startMs, BLOCKED_MS, BLOCKED_MS + NOTICE_MS);
    }
  }

  /** Tenants that share an address also share the operator's limit for it. */
  get #sharesClientLimit(): boolean {
    return this.#clientLimit > 0 && this.#parties.kind === "tenant";
  }

  /** `low` and `high`: the parts of the whole limit that the greedy client should hold, unless it has its own. */
  #checkHeld(what: string, size: number, low: number, high: number): void {
    const own = this.#clientLimit;
    const highSize = own > 0 && !this.#sharesClientLimit ? own : high * LIMIT;
    const excessSize = high < 2 / 3 ? 8 * 16_384 : EXCESS_SIZE;
    this.#rig.checkRange(`the bytes held for ${what}`, size, low * (own || LIMIT), highSize + excessSize);
  }

  /** Every client leaves space for the others. */
  async #checkModest(): Promise<Connection> {
    const connection = await this.#parties.connect("modest");
    if (this.#sharesClientLimit) return connection;
    await this.#rig.served("a large call of the modest client", connection.call(KV.txn, largeRequest("modest")));
    return connection;
  }

  #connections(count: number, firstWindowSize?: number): Promise<Connection[]> {
    return Promise.all(times(count, () => this.#parties.connect("greedy", firstWindowSize)));
  }
}

/** A large request with a large response, which stores nothing. */
function largeRequest(party: Party) {
  const read = { request_range: { key: keyOf(party, "value") } };
  return { compare: [{ key: keyOf(party), target: 3, value: new Uint8Array(LARGE_SIZE) }], failure: [read] };
}

/** A call that moves a first piece, and a further one with each `move`. */
function begin(kind: "upload" | "download", connection: Connection): Transfer {
  if (kind === "download") {
    const call = connection.open(KV.range);
    call.stream.pause();
    call.stream.write(call.bytesOf({ key: keyOf("greedy", "value") }), true);
    return { call, move: (size) => connection.http2.sendWindowUpdate(call.stream.id, size) };
  }
  const call = connection.open(KV.txn);
  const bytes = call.bytesOf({ ...largeRequest("greedy"), failure: [] });
  let offset = 0;
  const move = (size: number): void => {
    if (offset < bytes.length) call.stream.write(bytes.subarray(offset, offset += size), offset >= bytes.length);
  };
  move(PIECE_SIZE);
  return { call, move };
}
