/** Tests a watch group against a scripted member. */

import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { type CallListener, EtcdError, type Transport } from "../../../../src/client/mod.ts";
import {
  type Init,
  Maintenance,
  Watch,
  WatchCreateRequest,
  type WatchRequest,
  WatchResponse,
} from "../../../../src/client/messages/mod.ts";
import { AS_IT_IS } from "../../../../src/server/proxy/grpc/forward.ts";
import { Upstream } from "../../../../src/server/proxy/grpc/upstream.ts";
import { WatchService } from "../../../../src/server/proxy/grpc/watch.ts";
import { type ProxyWatcher, watchedRange, WatchGroup } from "../../../../src/server/proxy/grpc/watch_group.ts";
import { idField, type SharedResponse, type WatchMessage } from "../../../../src/server/proxy/grpc/watch_message.ts";
import { ownError, startStream, type StreamMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { RecordingLog } from "../../../harness/recording_log.ts";
import { SimulatedClock } from "../../../harness/simulated_clock.ts";

/** One watch stream of the member. */
class ScriptedStream {
  readonly requests: WatchRequest[] = [];
  /** Undefined: the proxy has closed the stream. */
  listener: CallListener | undefined;

  get startRevisions(): bigint[] {
    return this.requests.flatMap(({ create_request }) => create_request?.start_revision ?? []);
  }

  get progressRequestCount(): number {
    return this.requests.filter(({ progress_request }) => progress_request !== undefined).length;
  }

  /** Ids of the watchers that it was asked for, and has not been told to cancel. */
  get openIds(): bigint[] {
    const cancelled = this.requests.flatMap(({ cancel_request }) => cancel_request?.watch_id ?? []);
    return this.requests.flatMap(({ create_request }) => create_request?.watch_id ?? [])
      .filter((id) => !cancelled.includes(id));
  }

  say(response: Init<WatchResponse>, revision: number): void {
    this.listener!.onMessage(WatchResponse.encode({ header: { revision: BigInt(revision) }, ...response }));
  }

  create(id: bigint, revision: number): void {
    this.say({ watch_id: id, created: true }, revision);
  }

  /** Sends one response with a put at each of the revisions. */
  put(id: bigint, revisions: readonly number[], rest: Init<WatchResponse> = {}): void {
    const events = revisions.map((revision) => ({ kv: { key: utf8("k"), mod_revision: BigInt(revision) } }));
    this.say({ watch_id: id, events, ...rest }, revisions.at(-1)!);
  }
}

/** The member itself serves as the first stream that is opened. */
class ScriptedMember extends ScriptedStream implements Transport {
  readonly endpoint = "scripted";
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  readonly streams: ScriptedStream[] = [];
  isSilent = false;
  version = "3.7.5";
  prober: CallListener | undefined;

  open(...[path, , listener]: Parameters<Transport["open"]>) {
    if (path.includes("Health")) {
      this.prober = listener;
      const end = () => this.isSilent || listener.onEnd(new EtcdError("PERMISSION_DENIED", "any response passes"));
      return { send() {}, end, cancel() {}, pause() {}, resume() {} };
    }
    if (path === Maintenance.status.path) {
      const end = () => {
        listener.onMessage(Maintenance.status.response.encode({ version: this.version }));
        listener.onEnd(undefined);
      };
      return { send() {}, end, cancel() {}, pause() {}, resume() {} };
    }
    const stream = this.streams.length === 0 ? this : new ScriptedStream();
    this.streams.push(stream);
    stream.listener = listener;
    return {
      send: (message: Uint8Array) => void stream.requests.push(Watch.watch.request.decode(message.slice())),
      end() {},
      cancel: () => stream.listener = undefined,
      pause() {},
      resume() {},
    };
  }

  close(): void {}
}

class RecordingWatcher implements ProxyWatcher {
  readonly range;
  next: number;
  readonly seen: string[] = [];
  hasRoom = true;

  constructor(next = 0, key = "k") {
    this.range = watchedRange(WatchCreateRequest.decode(WatchCreateRequest.encode({ key: utf8(key) })));
    this.next = next;
  }

  marked(): void {}

  created(): void {
    this.seen.push("created");
  }

  ended({ cancelReason }: WatchMessage): void {
    this.seen.push(`ended: ${cancelReason}`);
  }

  failed({ message }: EtcdError): void {
    this.seen.push(`failed: ${message}`);
  }

  deliver(_message: WatchMessage, response: SharedResponse, isRest: boolean): boolean {
    if (!this.hasRoom && !isRest) return false;
    const { events } = WatchResponse.decode(response.to(idField(7n)).slice());
    const revisions = events.map(({ kv }) => Number(kv!.mod_revision)).filter((revision) => revision >= this.next);
    if (revisions.length > 0) this.seen.push(revisions.join(" "));
    return true;
  }
}

function start(headers: readonly (readonly [string, string])[] = [], others: Transport[] = []) {
  const member = new ScriptedMember();
  const clock = new SimulatedClock();
  const upstream = new Upstream([member, ...others], { clock, log: new RecordingLog(), requestSizeMax: 100 });
  const group = new WatchGroup({
    upstream,
    headers,
    translation: AS_IT_IS,
  });
  return { member, clock, group, upstream };
}

test("a second watcher joins the first one, and neither hears anything twice", () => {
  const { member, group } = start();
  const [first, second] = [new RecordingWatcher(), new RecordingWatcher()];
  group.add(first);
  member.create(1n, 10);
  group.add(second);
  // The first watcher's events up to 12 are still on their way when the second one is created.
  member.create(2n, 12);
  expect(member.openIds).toEqual([1n]);
  member.put(1n, [11, 12, 13]);
  expect([first.seen, second.seen]).toEqual([["created", "11 12 13"], ["created", "13"]]);
  group.remove(first);
  member.put(1n, [14]);
  expect(second.seen.at(-1)).toBe("14");
  group.remove(second);
  expect(member.listener).toBeUndefined();
});

/** A watcher of the present (feed 1), and one of revision 3 that is catching up (feed 3). */
function startWithCatchUp() {
  const started = start();
  const { member, group } = started;
  const [present, past] = [new RecordingWatcher(), new RecordingWatcher(3)];
  group.add(present);
  member.create(1n, 10);
  group.add(past);
  member.create(2n, 10);
  const catchUp = member.streams[1];
  catchUp.create(3n, 10);
  return { ...started, present, past, catchUp };
}

test("one that begins in the past catches up on another stream, and holds nobody up", () => {
  const { member, group, present, past, catchUp } = startWithCatchUp();
  expect([member.startRevisions, member.openIds, catchUp.startRevisions]).toEqual([[0n, 0n], [1n], [3n]]);
  catchUp.put(3n, [4, 5]);
  member.put(1n, [11]);
  expect([group.hasSent(present, 11), group.hasSent(past, 11)]).toEqual([true, false]);
  catchUp.put(3n, [11, 12]);
  expect(catchUp.listener).toBeUndefined();
  member.put(1n, [12, 13]);
  expect([present.seen, past.seen]).toEqual([["created", "11", "12 13"], ["created", "4 5", "11 12", "13"]]);
});

test("a quiet range has caught up after a progress response, for which the proxy asks with backoff", async () => {
  const { clock, group, past, catchUp } = startWithCatchUp();
  await clock.advance(60_000);
  expect(catchUp.progressRequestCount).toBe(11);
  catchUp.say({ watch_id: -1n }, 10);
  expect([group.hasSent(past, 10), catchUp.listener]).toEqual([true, undefined]);
});

test("watchers share a stream for catching up only until its first progress request", async () => {
  const { member, clock, group, catchUp } = startWithCatchUp();
  group.add(new RecordingWatcher(4));
  member.create(4n, 10);
  await clock.advance(100);
  const late = new RecordingWatcher(5);
  group.add(late);
  member.create(6n, 10);
  member.streams[2].create(7n, 10);
  catchUp.say({ watch_id: -1n }, 10);
  expect([catchUp.startRevisions, member.streams[2].startRevisions]).toEqual([[3n, 4n], [5n]]);
  expect(group.hasSent(late, 10)).toBe(false);
});

test("a compacted watcher leaves nothing at the member that would stop progress responses", () => {
  const { member, group, past, catchUp } = startWithCatchUp();
  group.add(new RecordingWatcher(9));
  member.create(4n, 10);
  catchUp.say({ watch_id: 3n, canceled: true, compact_revision: 8n }, 10);
  expect([past.seen, member.openIds, catchUp.openIds]).toEqual([["created", "ended: "], [1n], [5n]]);
});

test("a watcher of a future revision starts at the present on the member, and skips the events before its own", () => {
  const { member, group } = start();
  const future = new RecordingWatcher(13);
  group.add(future);
  member.create(1n, 10);
  member.put(1n, [11]);
  member.put(1n, [12, 13]);
  expect([member.startRevisions, member.streams.length, future.seen]).toEqual([[0n], 1, ["created", "13"]]);
});

test("the member judges a watcher that may be from another history, on a stream that holds up no other", () => {
  const { member, clock, group } = start();
  clock.wallOffsetMs = Date.UTC(2027, 0, 1) - clock.wallMs();
  const [present, foreign, past] = [0, 6e12, 3].map((next) => new RecordingWatcher(next));
  for (const watcher of [present, foreign, past]) group.add(watcher);
  for (const id of member.openIds) member.create(id, 10);
  const [, judged, catchUp] = member.streams;
  expect([judged.startRevisions, catchUp.startRevisions]).toEqual([[6_000_000_000_000n], [3n]]);
  const [id] = judged.openIds;
  judged.create(id, 10);
  judged.say({ watch_id: id, canceled: true, compact_revision: 5n }, 0);
  member.put(1n, [11]);
  expect([foreign.seen, present.seen]).toEqual([["created", "ended: "], ["created", "11"]]);
});

test("a watcher that is catching up continues while the shared stream ends or refuses its range", () => {
  const { member, group, present, past, catchUp } = startWithCatchUp();
  member.say({ watch_id: 1n, canceled: true, compact_revision: 16n }, 20);
  catchUp.say({ watch_id: -1n }, 20);
  member.streams[2].say({ watch_id: -1n, created: true, canceled: true, cancel_reason: "too many" }, 20);
  catchUp.put(3n, [21]);
  catchUp.say({ watch_id: -1n }, 21);
  member.streams[3].create(5n, 22);
  expect(group.hasSent(past, 22)).toBe(false);
  catchUp.put(3n, [22]);
  member.streams[3].put(5n, [23]);
  expect([present.seen, past.seen]).toEqual([["created", "ended: "], ["created", "21", "22", "23"]]);
  expect(catchUp.listener).toBeUndefined();
});

test.each(["alone", "beside a shared feed"])(
  "a watcher whose shared feed is refused gets progress from its catch-up feed, %s",
  async (setting) => {
    const { member, clock, group } = start();
    const revisions: number[] = [];
    const watchers = [...setting === "alone" ? [] : [new RecordingWatcher(0, "other")], new RecordingWatcher(3)];
    for (const watcher of watchers) group.add(watcher);
    for (const id of member.openIds) member.create(id, 10);
    const catchUp = member.streams[1];
    catchUp.create(catchUp.openIds[0], 10);
    // The user has lost the permission since then. etcd keeps the watchers that exist, and refuses new ones.
    const respond = (revision: number) => {
      if (member.listener) member.say({ watch_id: -1n }, revision);
      catchUp.say({ watch_id: -1n }, revision);
      const shared = member.listener ? member : member.streams.at(-1)!;
      shared.say({ watch_id: -1n, created: true, canceled: true, cancel_reason: "permission denied" }, revision);
    };
    await clock.advance(60_000);
    respond(10);

    const requestCount = catchUp.progressRequestCount;
    group.awaitProgress({
      progressed: ({ revision }) =>
        watchers.every((watcher) => group.hasSent(watcher, revision)) && revisions.push(revision) > 0,
    });
    expect(catchUp.progressRequestCount).toBe(requestCount + 1);
    respond(12);
    expect(revisions).toEqual([12]);
  },
);

test("a watcher on a catch-up feed gets progress only at that feed's own revision", () => {
  const { member, group, past, catchUp } = startWithCatchUp();
  member.put(1n, [11, 12, 13]);
  catchUp.put(3n, [11, 12]);
  expect([11, 12, 13].map((revision) => group.hasSent(past, revision))).toEqual([false, true, false]);
});

test("of a crowd that resumes, only a few watchers at a time hold two of the member's", () => {
  const { member, group } = start();
  const crowd = Array.from({ length: 70 }, (_, i) => new RecordingWatcher(3, `k${i}`));
  group.add(new RecordingWatcher());
  const confirmed = new Set<bigint>();
  let openMax = 0;
  const confirmAll = () => {
    for (;;) {
      const open = member.streams.flatMap((stream) => stream.openIds.map((id) => ({ stream, id })));
      openMax = Math.max(openMax, open.length);
      const next = open.find(({ id }) => !confirmed.has(id));
      if (next === undefined) return;
      confirmed.add(next.id);
      next.stream.create(next.id, 10);
    }
  };
  for (const watcher of crowd) group.add(watcher);
  confirmAll();
  member.streams[1].say({ watch_id: -1n }, 10);
  confirmAll();
  expect([openMax, member.openIds.length, crowd.every((each) => group.hasSent(each, 10))]).toEqual([79, 71, true]);
});

test("a repeated cancellation of a stream's first watcher leaves the next one alone", async () => {
  const { member, clock, upstream } = start();
  const seen: unknown[] = [];
  const call = startStream(new WatchService(upstream).method() as StreamMethod, undefined);
  call.deliverTo({
    take(message) {
      const { watch_id, canceled } = WatchResponse.decode(message as Uint8Array);
      return seen.push([watch_id, canceled]) > 0;
    },
    end() {},
  });
  for (const id of [1n, 2n]) {
    for (const request of [{ create_request: {} }, { cancel_request: {} }]) {
      call.write(Watch.watch.request.encode(request));
    }
    await clock.settle();
    member.streams.at(-1)!.create(id, 10);
  }
  await clock.settle();
  expect(seen).toEqual([[0n, false], [0n, true], [1n, false]]);
});

test("a lost stream for catching up is resumed alone", async () => {
  const { member, clock, catchUp } = startWithCatchUp();
  catchUp.put(3n, [4, 5]);
  catchUp.listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
  await clock.advance(1000);
  expect(member.streams.map(({ startRevisions }) => startRevisions)).toEqual([[0n, 0n], [3n], [6n]]);
});

test("a watcher that has caught up before a lost connection gets progress without another write", async () => {
  const { member, clock, group } = start();
  const past = new RecordingWatcher(3);
  group.add(past);
  member.create(1n, 10);
  const lost = member.streams[1];
  lost.create(2n, 10);
  lost.put(2n, [4, 10]);
  lost.listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
  await clock.advance(1000);
  // The member ignores the progress requests of this stream until its revision reaches 11.
  const resumed = member.streams[2];
  expect(resumed.startRevisions).toEqual([11n]);
  resumed.create(2n, 10);
  member.streams[3]?.create(3n, 10);
  expect([group.hasSent(past, 10), resumed.listener]).toEqual([true, undefined]);
});

test("after a lost connection it goes on with the first revision that was not sent", async () => {
  const { member, clock, group } = start();
  const watcher = new RecordingWatcher();
  group.add(watcher);
  member.create(1n, 10);
  member.put(1n, [11, 12]);
  member.listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
  await clock.advance(1000);
  member.streams[1].create(1n, 20);
  member.streams[1].put(1n, [12, 15]);
  member.streams[1].put(1n, [21]);
  expect(member.streams.map(({ startRevisions }) => startRevisions)).toEqual([[0n], [12n]]);
  expect(watcher.seen).toEqual(["created", "11 12", "created", "15", "21"]);
});

test("a token that is refused after a lost connection lets no watcher resume before its start", async () => {
  const { member, clock, upstream } = start();
  const seen: unknown[] = [];
  const call = startStream(new WatchService(upstream).method() as StreamMethod, undefined);
  call.deliverTo({
    take(message) {
      const { watch_id, header, created, events } = WatchResponse.decode(message as Uint8Array);
      return created || events.length > 0 || seen.push(`progress of ${watch_id} at ${header!.revision}`) > 0;
    },
    end: (error) => seen.push(error?.message),
  });
  for (const key of "abc") call.write(Watch.watch.request.encode({ create_request: { key: utf8(key) } }));
  await clock.settle();
  for (const id of [1n, 2n, 3n]) member.create(id, 10);
  member.put(2n, [11]);
  member.listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
  await clock.advance(1000);
  const cancel_reason = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
  member.streams[1].say({ watch_id: -1n, created: true, canceled: true, cancel_reason }, 20);
  await clock.advance(3000);
  expect(seen).toEqual(["progress of 0 at 10", "progress of 2 at 10", ownError("WATCH_CREDENTIALS_EXPIRED").message]);
});

test("a watcher outlasts a lost connection if just the revisions that it has had are compacted", async () => {
  const { member, clock, group } = start();
  const watcher = new RecordingWatcher();
  group.add(watcher);
  member.create(1n, 10);
  member.listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
  await clock.advance(1000);
  member.streams[1].create(1n, 11);
  member.streams[1].say({ watch_id: 1n, canceled: true, compact_revision: 11n }, 11);
  member.streams[2].create(2n, 11);
  expect([member.streams[3].startRevisions, watcher.seen.includes("ended: ")]).toEqual([[11n], false]);
});

test.each(
  [
    ["TOO_MANY_WATCHERS", "of this client"],
    ["NAMESPACE_QUOTA_EXCEEDED", 'namespace "a" is limited to 2 watchers'],
  ] as const,
)("a confirmed watcher whose catching up meets %s tries again for 30 s", async (reason, detail) => {
  const { member, clock, past } = startWithCatchUp();
  const { message } = ownError(reason, { detail });
  for (let count = 0; count <= 150; count++) {
    expect([past.seen, member.streams.at(-1)!.startRevisions]).toEqual([["created"], [3n]]);
    if (count === 0) {
      member.streams[1].listener!.onEnd(new EtcdError("UNAVAILABLE", "gone"));
      await clock.advance(1000);
    }
    member.streams.at(-1)!.say({ watch_id: -1n, created: true, canceled: true, cancel_reason: message }, 10);
    await clock.advance(200);
  }
  expect(past.seen).toEqual(["created", `ended: ${message}`]);
});

test.each([["3.4.23", false], ["3.5.7", false], ["3.5.8", true], ["3.5.21", true]])(
  "whether a progress response of etcd %s ends the catching up: %p",
  async (version, isReliable) => {
    const { member, clock, group } = start();
    const past = new RecordingWatcher(3);
    member.version = version;
    group.add(past);
    member.create(1n, 10);
    member.streams[1].create(2n, 10);
    await clock.advance(100);
    member.streams[1].say({ watch_id: -1n }, 10);
    member.streams[2]?.create(3n, 10);
    expect([group.hasSent(past, 10), member.streams[1].listener === undefined]).toEqual([isReliable, isReliable]);
  },
);

test("a client's watchers are confirmed or refused in its order, and get the ids that a member would give", async () => {
  const { member, clock, upstream } = start();
  const call = startStream(new WatchService(upstream).method() as StreamMethod, undefined);
  const requests = [{}, { watch_id: 7n }, { watch_id: 7n }, { start_revision: -1n }, {}];
  for (const create_request of requests) call.write(Watch.watch.request.encode({ create_request }));
  await clock.settle();
  member.say({ watch_id: -1n, created: true, canceled: true, cancel_reason: "denied" }, 10);
  for (const id of [2n, 3n, 4n, 5n]) member.create(id, 10);
  member.say({ watch_id: 2n, canceled: true, compact_revision: 16n }, 20);
  call.write(Watch.watch.request.encode({ cancel_request: { watch_id: 7n } }));
  const seen: unknown[] = [];
  await clock.settle();
  call.deliverTo({
    take(message) {
      const { watch_id, cancel_reason, compact_revision, canceled } = WatchResponse.decode(message as Uint8Array);
      seen.push([watch_id, cancel_reason || compact_revision || canceled]);
      return true;
    },
    end() {},
  });
  expect(seen).toEqual([
    [-1n, "denied"],
    [7n, false],
    [-1n, "mvcc: duplicate watch ID provided on the WatchStream"],
    [-1n, "etcdserver: mvcc: required revision has been compacted"],
    [0n, false],
    [7n, 16n],
    [0n, 16n],
    [7n, true],
  ]);
});

test.each([["new", 0], ["running", 14_000]])(
  "a %s stream waits %d ms for a silent member, and then moves",
  async (kind, waitMs) => {
    const other = new ScriptedMember();
    const { member, clock, group } = start([], [other]);
    group.add(new RecordingWatcher());
    if (kind === "running") member.create(1n, 10);
    member.isSilent = true;
    await clock.advance(waitMs);
    expect(other.streams.length).toBe(0);
    await clock.advance(2000);
    expect(other.streams.length).toBe(1);
  },
);

test.each([2000, 7000])("a new client's watch avoids a stream whose member has been silent for %d ms", async (ms) => {
  const other = new ScriptedMember();
  const { member, clock, upstream } = start([], [other]);
  const method = new WatchService(upstream).method() as StreamMethod;
  const watch = () => startStream(method, undefined).write(Watch.watch.request.encode({ create_request: {} }));
  watch();
  await clock.settle();
  member.create(1n, 10);
  member.isSilent = true;
  await clock.advance(2000);
  if (ms > 5000) member.prober!.onEnd(new EtcdError("UNAVAILABLE", "the probe has timed out"));
  await clock.advance(ms - 2000);
  watch();
  await clock.settle();
  expect([member.openIds, other.openIds]).toEqual([[1n], [1n]]);
});

test("a watcher that has joined later outlasts the compaction of its feed, and gets no earlier progress", () => {
  const { member, group } = start();
  const [early, late] = [new RecordingWatcher(), new RecordingWatcher(21)];
  group.add(early);
  member.create(1n, 1);
  group.add(late);
  member.create(2n, 10);
  member.say({ watch_id: -1n }, 10);
  expect([member.openIds, group.hasSent(early, 10), group.hasSent(late, 10)]).toEqual([[1n], true, false]);
  member.say({ watch_id: 1n, canceled: true, compact_revision: 16n }, 20);
  expect([early.seen, late.seen]).toEqual([["created", "ended: "], ["created"]]);
  member.streams[1].create(3n, 30);
  expect(member.streams[2].startRevisions).toEqual([21n]);
});

test("a request that is too large never enters the shared stream", () => {
  const { member, group } = start();
  const large = new RecordingWatcher(0, "k".repeat(100));
  group.add(large);
  expect([large.seen, member.requests]).toEqual([["failed: trying to send message larger than max (102 vs. 100)"], []]);
});

test("fragments are delivered together, so a lost connection or another stream cannot come between them", async () => {
  const { member, clock, group } = start();
  const watcher = new RecordingWatcher();
  group.add(watcher);
  member.create(1n, 10);
  member.put(1n, [11], { fragment: true });
  member.listener!.onEnd(undefined);
  await clock.advance(1000);
  member.streams[1].create(1n, 11);
  member.streams[1].put(1n, [11], { fragment: true });
  expect(watcher.seen).toEqual(["created", "created"]);
  member.streams[1].put(1n, [11]);
  expect(watcher.seen).toEqual(["created", "created", "11", "11"]);
});

test("without a leader only those end that have asked for one", () => {
  for (const [headers, end] of [[[], []], [[["hasleader", "true"]], ["failed: etcdserver: no leader"]]] as const) {
    const { member, group } = start(headers);
    const watcher = new RecordingWatcher();
    group.add(watcher);
    member.create(1n, 10);
    member.listener!.onEnd(new EtcdError("UNAVAILABLE", "etcdserver: no leader"));
    expect(watcher.seen).toEqual(["created", ...end]);
  }
});

test("a client without room falls behind alone, and resumes at the first event that it has missed", () => {
  const { member, group } = start();
  const [quick, slow] = [new RecordingWatcher(), new RecordingWatcher()];
  group.add(quick);
  member.create(1n, 5);
  group.add(slow);
  member.create(2n, 5);
  slow.hasRoom = false;
  member.put(1n, [11]);
  member.put(1n, [12]);
  expect(quick.seen).toEqual(["created", "11", "12"]);
  slow.hasRoom = true;
  group.add(slow);
  member.say({ watch_id: -1n }, 12);
  expect([group.hasSent(quick, 12), group.hasSent(slow, 12)]).toEqual([true, false]);
  member.create(3n, 12);
  expect(member.streams[1].startRevisions).toEqual([11n]);
  member.streams[1].put(4n, [11, 12]);
  expect(slow.seen).toEqual(["created", "created", "11 12"]);
  expect(member.openIds).toEqual([1n]);
});

test("a refusal reaches the watcher that was refused", () => {
  const { member, group } = start();
  const [one, two] = [new RecordingWatcher(), new RecordingWatcher()];
  group.add(one);
  group.add(two);
  member.say({ watch_id: -1n, created: true, canceled: true, cancel_reason: "etcdserver: permission denied" }, 10);
  member.create(2n, 10);
  expect([one.seen, two.seen]).toEqual([["ended: etcdserver: permission denied"], ["created"]]);
});

test("a watcher that leaves before it was created is cancelled", () => {
  const { member, group } = start();
  const [gone, stays] = [new RecordingWatcher(), new RecordingWatcher()];
  group.add(gone);
  group.add(stays);
  group.remove(gone);
  member.create(1n, 10);
  member.create(2n, 10);
  expect(member.openIds).toEqual([2n]);
  expect([gone.seen, stays.seen]).toEqual([[], ["created"]]);
});

test("a watcher that catches up during an election lasts as long as the shared stream does", async () => {
  const { member, clock, group } = start([["hasleader", "true"]]);
  const past = new RecordingWatcher(3);
  const noLeader = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
  group.add(new RecordingWatcher());
  member.create(1n, 10);
  group.add(past);
  member.create(2n, 10);
  member.streams[1].listener!.onEnd(noLeader);
  await clock.advance(1000);
  expect([past.seen, member.streams[2].startRevisions]).toEqual([["created"], [3n]]);
  for (const stream of [member, member.streams[2]]) stream.listener!.onEnd(noLeader);
  expect(past.seen).toEqual(["created", "failed: etcdserver: no leader"]);
});
