import { expect, test } from "bun:test";
import { EtcdError, type Transport } from "../../../../src/client/mod.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { Upstream } from "../../../../src/server/proxy/grpc/mod.ts";
import { SimulatedClock } from "../../../harness/simulated_clock.ts";

/** A member that answers every call with its name, or with an error. */
class Member implements Transport {
  readonly endpoint: string;
  readonly isBidirectional = true;
  readonly tellsUnsent = true;
  readonly mayRepeat = false;
  error: EtcdError | undefined;
  isSilent = false;
  callCount = 0;

  constructor(name: string) {
    this.endpoint = name;
  }

  open(...[, , listener]: Parameters<Transport["open"]>) {
    this.callCount++;
    const end = () => {
      if (this.isSilent) return;
      if (this.error === undefined) listener.onMessage(new TextEncoder().encode(this.endpoint));
      listener.onEnd(this.error);
    };
    return { send() {}, end, cancel() {}, pause() {}, resume() {} };
  }

  close(): void {}
}

function start(...names: string[]) {
  const clock = new SimulatedClock();
  const members = names.map((name) => new Member(name));
  const upstream = new Upstream(members, { clock, requestSizeMax: 100 });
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

test("members are asked in turn, and one that does not answer is left alone for a moment", async () => {
  const { clock, members, call } = start("a", "b", "c");
  expect([await call(KV.put.path), await call(KV.put.path), await call(KV.put.path)]).toEqual(["a", "b", "c"]);
  members[0].error = new EtcdError("UNAVAILABLE", "refused", { isUnsent: true });
  const answers = [];
  for (let i = 0; i < 6; i++) answers.push(await call(KV.put.path));
  expect([answers.includes("a"), members[0].callCount]).toEqual([false, 2]);
  members[0].error = undefined;
  await clock.advance(1000);
  for (let i = 0; i < 3; i++) answers.push(await call(KV.put.path));
  expect(answers.slice(-3).sort()).toEqual(["a", "b", "c"]);
});

test("a member that has lost its connection gets no call until a new one is open", async () => {
  const { clock, members: [a], upstream, call } = start("a", "b"), opened = Promise.withResolvers<void>();
  upstream.rest(Object.assign(a, { isConnected: false, connect: () => opened.promise }));
  for (let i = 0; i < 4; i++) {
    await clock.advance(1000);
    expect(await call(KV.put.path)).toBe("b");
  }
  opened.resolve();
  await opened.promise;
  expect(await call(KV.put.path)).toBe("a");
});

test("a call stays while its member responds to others; then it moves on, and the next calls avoid that member", async () => {
  const { clock, members, upstream, call } = start("a", "b");
  members[0].isSilent = true;
  const outcomes: unknown[] = [], onDone = (outcome: unknown) => void outcomes.push(outcome);
  upstream.call({ path: KV.range.path, request: new Uint8Array(1), headers: [], silenceMs: 1000, onDone });
  members[0].isSilent = false;
  expect([await call(KV.range.path), await call(KV.range.path)]).toEqual(["b", "a"]);
  await clock.advance(1000);
  expect(outcomes).toEqual([]);
  await clock.advance(1000);
  expect([outcomes, await call(KV.range.path), members[0].callCount]).toEqual([
    [new TextEncoder().encode("b")],
    "b",
    2,
  ]);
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
  for (const member of members) member.error = new EtcdError("UNAVAILABLE", "refused", { isUnsent: true });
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
