import { describe, expect, test } from "bun:test";
import {
  type ClientJob,
  HOLD_MS_MAX,
  INLINE_MS_MAX,
  PENDING_MS_MAX,
  Scheduler,
  SLICE_MS_MAX,
  STEPS_MAX,
} from "../../../src/transport/admission/scheduler.ts";
import {
  CONTENTION_MS,
  CREDIT_MS_MAX,
  DEBT_MS_MAX,
  QUANTUM_MS,
  TimeAccount,
} from "../../../src/transport/admission/time_account.ts";
import { microtasks } from "../rpc/clock.ts";

/** A thread on which time passes only by `work`, and promises run after each callback, as in the runtime. */
class Thread {
  nowMs = 0;
  deferred: (() => void)[] = [];
  timers: { dueMs: number; callback: () => void }[] = [];
  readonly scheduler = Scheduler.of({
    monotonicMs: () => this.nowMs,
    wallMs: () => this.nowMs,
    defer: (callback) => void this.deferred.push(callback),
    after: (delayMs, callback) => (this.timers.push({ dueMs: this.nowMs + delayMs, callback }), { cancel() {} }),
    every: () => ({ cancel() {} }),
  });

  work(ms: number): void {
    this.nowMs += ms;
  }

  /** Returns how long the iteration took. */
  async iterate(): Promise<number> {
    const startMs = this.nowMs;
    const due = this.timers.filter(({ dueMs }) => dueMs <= startMs);
    this.timers = this.timers.filter(({ dueMs }) => dueMs > startMs);
    for (const callback of [...due.map(({ callback }) => callback), ...this.deferred.splice(0)]) {
      callback();
      await microtasks();
    }
    return this.nowMs - startMs;
  }

  async runFor(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && this.deferred.length > 0;) await this.iterate();
  }

  /** Submits a job without end. */
  greedy(account: TimeAccount | undefined, stepMs: number, served = { ms: 0 }): { ms: number } {
    this.scheduler.submit(account, { step: () => (this.work(stepMs), served.ms += stepMs, "running") });
    return served;
  }
}

const connection = (client = new TimeAccount()) => new TimeAccount(client);

function expectEqualShares(...served: { ms: number }[]): void {
  const shares = served.map(({ ms }) => ms);
  expect(Math.min(...shares)).toBeGreaterThan(0.9 * Math.max(...shares));
}

describe("fairness", () => {
  test("clients get equal time, however long their steps are", async () => {
    const thread = new Thread();
    const served = [0.05, 0.3, 1, 4].map((stepMs) => thread.greedy(connection(), stepMs));
    await thread.runFor(400);
    expectEqualShares(...served);
  });

  test("more connections or jobs get a client no more time", async () => {
    const thread = new Thread();
    const client = new TimeAccount();
    const busy = connection();
    const connections = Array.from({ length: 10 }, () => thread.greedy(connection(client), 0.2));
    const jobs = { ms: 0 };
    for (let i = 0; i < 10; i++) thread.greedy(busy, 0.2, jobs);
    const single = thread.greedy(connection(), 0.2);
    await thread.runFor(600);
    expectEqualShares(single, jobs, { ms: connections.reduce((sum, { ms }) => sum + ms, 0) });
    expectEqualShares(...connections);
  });

  test("an account above clients shares one part among them", async () => {
    const thread = new Thread();
    const group = new TimeAccount();
    const grouped = { ms: 0 };
    for (let i = 0; i < 20; i++) thread.greedy(connection(new TimeAccount(group)), 0.2, grouped);
    const single = thread.greedy(connection(), 0.2);
    await thread.runFor(200);
    expectEqualShares(single, grouped);
  });

  test("the promises that a step settles are charged to its account", async () => {
    const thread = new Thread();
    const account = connection();
    const served = { ms: 0 };
    void (async () => {
      for (;; served.ms += 3) thread.work((await thread.scheduler.wait(account), 3));
    })();
    const other = thread.greedy(connection(), 0.1);
    await thread.runFor(300);
    expectEqualShares(served, other);
  });

  test("inline work is charged too, and does not starve the queue of its own client", async () => {
    const thread = new Thread();
    const client = new TimeAccount();
    const inline = connection(client);
    const own = { ms: 0 };
    const queued = thread.greedy(connection(client), 0.1);
    const other = thread.greedy(connection(), 0.1);
    while (thread.nowMs < 300) {
      if (thread.scheduler.tryRun(inline)) own.ms += (thread.work(0.7), 0.7);
      await thread.iterate();
    }
    expect(queued.ms).toBeGreaterThan(30);
    expectEqualShares({ ms: own.ms + queued.ms }, other);
  });

  test("a connection that moves to another client takes its jobs and writes along", async () => {
    const thread = new Thread();
    const address = new TimeAccount();
    const user = new TimeAccount();
    const moved = connection(address);
    const ofUser = thread.greedy(moved, 0.1);
    const ofAddress = thread.greedy(connection(address), 0.1);
    thread.greedy(connection(user), 0.1, ofUser);
    thread.scheduler.beginWrite(moved, 1);
    moved.moveTo(user);
    expect([address.pendingMs, user.pendingMs]).toEqual([0, 1]);
    await thread.runFor(100);
    expectEqualShares(ofUser, ofAddress);
  });

  test("one long pause leaves a limited debt, and consensus work leaves none", async () => {
    const thread = new Thread();
    const paused = connection();
    const beside = connection();
    thread.scheduler.tryRun(beside);
    thread.scheduler.tryRun(paused);
    thread.work(1000);
    thread.scheduler.tryRun(beside);
    thread.scheduler.leave(thread.nowMs);
    thread.work(1000);
    await thread.iterate();
    expect([paused.creditMs, beside.creditMs]).toEqual([-DEBT_MS_MAX, CREDIT_MS_MAX]);
  });
});

describe("latency", () => {
  test("a client that is alone runs inline with one callback per iteration, and leaves the thread idle", async () => {
    const thread = new Thread();
    const client = new TimeAccount();
    for (let i = 0; i < 100; i++) {
      expect(thread.scheduler.tryRead(connection(client))).toBe(true);
      thread.work(0.05);
    }
    expect(thread.deferred.length).toBe(1);
    await thread.iterate();
    expect(thread.deferred.length + thread.timers.length).toBe(0);
  });

  test("a connection that is alone needs no callback, yet has to yield, and is not charged for idle time", async () => {
    const thread = new Thread();
    const alone = connection();
    const { scheduler } = thread;
    expect([scheduler.tryRun(alone), thread.deferred.length]).toEqual([true, 0]);
    while (scheduler.tryRun(alone)) thread.work(0.25);
    expect(thread.nowMs).toBe(2 * CREDIT_MS_MAX);
    await thread.iterate();
    scheduler.tryRun(alone);
    thread.work(50);
    scheduler.tryRun(connection());
    expect(alone.creditMs).toBe(CREDIT_MS_MAX);
  });

  test.each([["another client", false], ["another connection of the client", true]])(
    "%s runs inline beside a flood, whose slices are short only meanwhile",
    async (_, isSameClient) => {
      const thread = new Thread();
      const client = new TimeAccount();
      const light = connection(isSameClient ? client : undefined);
      thread.greedy(connection(client), 0.125);
      await thread.runFor(20);
      expect(await thread.iterate()).toBe(CREDIT_MS_MAX);
      for (let i = 0; i < 50; i++) {
        expect(thread.scheduler.tryRead(light)).toBe(true);
        thread.work(0.125);
        expect(await thread.iterate()).toBe(QUANTUM_MS);
      }
      await thread.runFor(CONTENTION_MS + 20);
      expect(await thread.iterate()).toBe(CREDIT_MS_MAX);
    },
  );

  test("inline work of many clients ends at a limit", async () => {
    const thread = new Thread();
    while (thread.scheduler.tryRun(connection())) thread.work(0.25);
    expect(thread.nowMs).toBeWithin(INLINE_MS_MAX, INLINE_MS_MAX + 0.5);
    await thread.iterate();
    expect(thread.scheduler.tryRun(connection())).toBe(true);
  });

  test("background work and client work both get a step in every iteration", async () => {
    const thread = new Thread();
    const background = thread.greedy(undefined, 5);
    const clients = { ms: 0 };
    for (let i = 0; i < 300; i++) thread.greedy(connection(), 5, clients);
    for (let i = 1; i <= 20; i++) {
      await thread.iterate();
      expect([background.ms, clients.ms]).toEqual([5 * i, 5 * i]);
    }
  });

  test.each([[0, QUANTUM_MS], [2, 2], [50, SLICE_MS_MAX]])(
    "beside %d ms of consensus work an iteration, a backlog gets %d ms",
    async (consensusMs, sliceMs) => {
      const thread = new Thread();
      thread.greedy(connection(), 1 / 16);
      thread.greedy(connection(), 1 / 16);
      const iterate = () => (thread.work(consensusMs), thread.iterate());
      for (let i = 0; i < 10; i++) await iterate();
      expect(await iterate()).toBe(sliceMs);
    },
  );

  test("an iteration ends even if the clock stands still", async () => {
    const thread = new Thread();
    let count = 0;
    thread.scheduler.submit(connection(), { step: () => (count++, "running") });
    for (let i = 0; i < 20; i++) await thread.iterate();
    count = 0;
    await thread.iterate();
    expect(count).toBe(STEPS_MAX);
  });
});

describe("order", () => {
  test("the tasks of an account run in the order submitted, also across a move", async () => {
    const thread = new Thread();
    const account = connection();
    const order: number[] = [];
    thread.greedy(connection(), 0.3);
    for (let i = 0; i < 200; i++) {
      thread.scheduler.later(account, () => {
        thread.work(0.1 * (i % 7));
        if (order.push(i) % 50 === 0) account.moveTo(new TimeAccount());
      });
    }
    await thread.runFor(200);
    expect(order).toEqual(Array.from({ length: 200 }, (_, i) => i));
  });

  test("new input alternates with the other jobs of its connection", async () => {
    const thread = new Thread();
    const account = connection();
    const { scheduler } = thread;
    let order = "";
    const input: ClientJob = {
      isInput: true,
      step: () => ((order += "i").length < 6 && scheduler.submit(account, input), "done"),
    };
    for (const name of "abcd") scheduler.later(account, () => order += name);
    scheduler.submit(account, input);
    await thread.runFor(1);
    expect(order).toBe("iaibicid");
  });

  test("a waiting job runs again only when it is submitted again", async () => {
    const thread = new Thread();
    let count = 0;
    thread.scheduler.submit(connection(), { step: () => (count++, "waiting") });
    await thread.runFor(1);
    expect([count, thread.deferred.length]).toEqual([1, 0]);
  });
});

describe("writes in flight", () => {
  /** Each step of the input proposes a write of 0.5 ms. */
  async function flood(isContended: boolean) {
    const thread = new Thread();
    const account = connection();
    const light = connection();
    const { scheduler } = thread;
    const writes = { count: 0 };
    if (isContended) scheduler.tryRun(light);
    scheduler.submit(account, {
      isInput: true,
      step: () => (scheduler.beginWrite(account, 0.5), ++writes.count < 100 ? "running" : "done"),
    });
    await thread.runFor(1);
    return { thread, scheduler, account, light, writes };
  }
  const WINDOW = PENDING_MS_MAX / 0.5 + 1;

  test("are not limited for a client that is alone", async () => {
    expect((await flood(false)).writes.count).toBe(100);
  });

  test("hold back the input of a contended client until they are applied", async () => {
    const { thread, scheduler, account, light, writes } = await flood(true);
    expect([writes.count, scheduler.tryRead(account), scheduler.tryRead(light)]).toEqual([WINDOW, false, true]);
    scheduler.endWrite(account, 1);
    await thread.runFor(1);
    expect(writes.count).toBe(WINDOW + 2);
  });

  test("do not stop it for good if they are never applied", async () => {
    const { thread, writes } = await flood(true);
    thread.work(HOLD_MS_MAX);
    await thread.iterate();
    await thread.runFor(1);
    expect(writes.count).toBe(WINDOW + 1);
  });

  test("hold back queued input, but no other job, while applying is behind", async () => {
    const thread = new Thread();
    const account = connection();
    const { scheduler } = thread;
    const order: string[] = [];
    scheduler.beginWrite(account, 0.25);
    scheduler.setApplyBehind(true);
    scheduler.submit(account, { isInput: true, step: () => (order.push("input"), "done") });
    scheduler.later(account, () => order.push("job"));
    await thread.runFor(1);
    expect(order).toEqual(["job"]);
    scheduler.setApplyBehind(false);
    await thread.runFor(1);
    expect(order).toEqual(["job", "input"]);
  });
});
