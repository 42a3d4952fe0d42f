import { expect, test } from "bun:test";
import { EtcdError, type Transport } from "../../../../src/client/mod.ts";
import { Auth, KV, Lease } from "../../../../src/client/messages/mod.ts";
import { KeepAlives, PROXY_RENEWALS_MAX } from "../../../../src/server/proxy/grpc/lease.ts";
import { Upstream } from "../../../../src/server/proxy/grpc/mod.ts";
import { startStream, type StreamMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { RecordingLog } from "../../../harness/recording_log.ts";
import { SimulatedClock } from "../../../harness/simulated_clock.ts";

/** A member that responds to every call with its name, or with an error. */
class Member implements Transport {
  readonly endpoint: string;
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  error: EtcdError | undefined;
  probeError: EtcdError | undefined;
  isSilent = false;
  readCount = 0;
  delay: (respond: () => void) => unknown = (respond) => respond();
  callCount = 0;

  constructor(name: string) {
    this.endpoint = name;
  }

  open(...[path, , listener]: Parameters<Transport["open"]>) {
    const isProbe = path.includes("Health");
    const error = this.error ?? (isProbe ? this.probeError : undefined);
    if (!isProbe) this.callCount++;
    const end = () => {
      if (this.isSilent) return;
      if (error === undefined) listener.onMessage(new TextEncoder().encode(this.endpoint));
      listener.onEnd(error);
    };
    return { send() {}, end: () => void this.delay(end), cancel() {}, pause() {}, resume() {} };
  }

  close(): void {}
}

function start(...names: string[]) {
  const clock = new SimulatedClock();
  const members = names.map((name) => new Member(name));
  const upstream = new Upstream(members, { clock, log: new RecordingLog(), requestSizeMax: 100 });
  const call = (path: string, request = new Uint8Array(1)): Promise<string> =>
    clock.run(
      new Promise((resolve) => {
        const onDone = (outcome: Uint8Array | EtcdError) =>
          resolve(outcome instanceof EtcdError ? outcome.message : new TextDecoder().decode(outcome));
        upstream.call({ path, request, headers: [], onDone });
      }),
    );
  return { clock, members, upstream, call };
}

const NO_LEADER = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
const REFUSED = new EtcdError("UNAVAILABLE", "refused", { isUnsent: true });
const STATES = { up: {}, hung: { isSilent: true }, leaderless: { probeError: NO_LEADER }, down: { error: REFUSED } };

test.each([
  ["up up up", "aabbcc"],
  ["hung up up", "bbbccc"],
  ["leaderless up up", "bbbccc"],
  ["leaderless up up, up up up", "aabbcc"],
  ["down up up, up up up", "aabbcc"],
  ["leaderless leaderless leaderless", "aabbcc"],
  ["hung up up, hung leaderless leaderless", "bbbccc"],
  ["leaderless up up, leaderless down down", "aaaaaa"],
])("after members were %s without traffic, calls go to %s", async (phases, expected) => {
  const { clock, members, upstream } = start("a", "b", "c");
  for (const phase of phases.split(", ")) {
    for (const [i, state] of phase.split(" ").entries()) {
      Object.assign(members[i], { error: undefined, probeError: undefined }, STATES[state as "up"]);
    }
    await clock.advance(2000);
  }
  expect([...expected].map(() => upstream.next().transport.endpoint).sort().join("")).toBe(expected);
});

test("a read or login leaves a member that hangs, but not while data arrives, and a write times out there", async () => {
  const { clock, members: [a, b], upstream } = start("a", "b");
  const ended: string[] = [];
  a.isSilent = true;
  for (const { path } of [KV.range, Auth.authenticate, KV.put]) {
    upstream.call({ path, request: new Uint8Array(1), headers: [], onDone: () => ended.push(path) });
    upstream.next();
  }
  const transfer = clock.every(100, () => a.readCount++);
  await clock.advance(3000);
  expect(ended).toEqual([]);
  transfer.cancel();
  await clock.advance(2000);
  expect([ended, b.callCount]).toEqual([[KV.range.path, Auth.authenticate.path], 2]);
  await clock.advance(6000);
  expect([ended.at(-1), b.callCount]).toEqual([KV.put.path, 2]);
});

test("a renewal that waits at a healthy member is repeated once when another member fails", async () => {
  const { clock, members: [a, b], upstream } = start("a", "b");
  a.isSilent = true;
  upstream.call({ path: Lease.keepAlive.path, request: new Uint8Array(1), headers: [], onDone() {} });
  a.isSilent = false;
  await clock.advance(3000);
  expect(a.callCount).toBe(1);
  b.isSilent = true;
  await clock.advance(2000);
  expect([a.callCount, b.callCount]).toEqual([2, 0]);
});

test("renewals beyond the limit wait in the proxy, where repetitions share them", async () => {
  const { clock, members: [a], upstream } = start("a");
  const count = PROXY_RENEWALS_MAX + 1;
  a.delay = (respond) => clock.after(100, respond);
  const stream = startStream(new KeepAlives(upstream).method as StreamMethod, undefined);
  const ids = [...Array(count).keys(), count - 1];
  for (const id of ids) stream.write(Lease.keepAlive.request.encode({ ID: BigInt(id) }));
  await clock.settle();
  expect(a.callCount).toBe(PROXY_RENEWALS_MAX);
  await clock.advance(200);
  for (const _ of ids) await clock.run(stream.receive());
  expect(a.callCount).toBe(count);
});

test("a member that always responds late stays out", async () => {
  const { clock, members: [a], upstream } = start("a", "b");
  const chosen = new Set();
  a.delay = (respond) => clock.after(1200, respond);
  await clock.advance(2000);
  clock.every(50, () => chosen.add(upstream.next().transport.endpoint));
  await clock.advance(5000);
  expect([...chosen]).toEqual(["b"]);
});

test("a change that a member may have made is not asked for twice, and a read is", async () => {
  const { members, call } = start("a", "b");
  members[0].error = new EtcdError("UNAVAILABLE", "lost on the way");
  expect(await call(KV.put.path)).toBe("lost on the way");
  expect(members[1].callCount).toBe(0);
  const other = start("a", "b");
  other.members[0].error = new EtcdError("UNAVAILABLE", "lost on the way");
  expect(await other.call(KV.range.path)).toBe("b");
});

test("members that nobody can reach are given up after a while", async () => {
  const { clock, members, call } = start("a", "b");
  for (const member of members) member.error = REFUSED;
  const answer = call(KV.put.path);
  await clock.advance(10_000);
  expect(await answer).toBe("refused");
  expect(members[0].callCount).toBeGreaterThan(10);
});

test("an answer that is too old is asked of the other members, until there is no point in it", async () => {
  const { clock, members, upstream } = start("a", "b");
  const ask = async (oldest: string) => {
    const answer = new Promise<string>((resolve) => {
      upstream.call({
        path: KV.range.path,
        request: new Uint8Array(1),
        headers: [],
        isOld: (answer) => new TextDecoder().decode(answer) < oldest,
        onDone: (outcome) =>
          resolve(outcome instanceof EtcdError ? outcome.message : new TextDecoder().decode(outcome)),
      });
    });
    await clock.advance(1000);
    return await answer;
  };
  expect([await ask("b"), await ask("b")]).toEqual(["b", "b"]);
  expect(await ask("c")).toContain("no cluster members have a revision higher");
  expect(members[0].callCount).toBeLessThan(10);
});

test("a request that is too large is refused before it is sent", async () => {
  const { members, call } = start("a");
  expect(await call(KV.put.path, new Uint8Array(101))).toBe("trying to send message larger than max (101 vs. 100)");
  expect(members[0].callCount).toBe(0);
});
