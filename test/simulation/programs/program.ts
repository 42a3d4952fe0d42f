/** One program with one client, and the checks that hold for all its calls and loops. */

import { latin1 } from "../../../src/base/bytes.ts";
import { ConnectTransport, type Fetch } from "../../../src/client/connect_transport.ts";
import { openTransports } from "../../../src/client/grpc/mod.ts";
import { type CallOptions, Client, EtcdError, type Transport } from "../../../src/client/mod.ts";
import { Process } from "../os/mod.ts";
import type { Random } from "../world/random.ts";
import { POOLINGS, SimulatedFetch } from "./fetch.ts";
import type { Rule, Stage } from "./stage.ts";

export const LOGIN = { user: "app", password: "app" };
const CHANGE = "/keelson.v1.Watch/Change";
const CLOSE_MS = 2000;
/** What `connectTimeoutMs` may be exceeded by: a turn of `update`, and the pauses between attempts. */
const LATENESS_MS = 2500;

export class Program {
  readonly name: string;
  /** With its transport and its route. */
  readonly description: string;
  readonly stage: Stage;
  readonly random: Random;
  readonly process: Process;
  readonly etcd: Client;
  /** Its only URL is that of the balancer. */
  readonly isBalanced: boolean;
  /** The watchers that a member has created, by their marks. */
  readonly begun = new Set<string>();
  /** The leases, locks and registrations that it holds, each with a key. */
  readonly held = new Set<{ readonly key: string; readonly lost?: AbortSignal }>();
  /** For the end of the run, when the cluster is whole. Each gets the store's contents, and says what differs. */
  readonly lastChecks = new Set<(store: ReadonlyMap<string, string>) => string | false>();
  isClosing = false;
  /** Its `close()` has resolved. */
  isClosed = false;
  readonly #pending = new Set<string>();
  readonly #fetch: SimulatedFetch | undefined;
  readonly #connectTimeoutMs: number;
  readonly #hasTokenFunction: boolean;
  #count = 0;
  #streamCount = 0;

  constructor(
    stage: Stage,
    random: Random,
    name: string,
    isBalanced: boolean,
    token?: (own: Program) => Promise<string>,
  ) {
    const kind = random.pick(["gRPC", "gRPC", "Connect", "Connect with a fetch that resends"]);
    this.name = name;
    this.description = `${name} over ${kind} ${isBalanced ? "behind the balancer" : "with all URLs"}`;
    this.isBalanced = isBalanced;
    this.#hasTokenFunction = token !== undefined;
    this.stage = stage;
    this.random = random;
    this.process = new Process(stage.laptop, []);
    this.#connectTimeoutMs = random.pick([5000, 5000, 60_000]);
    const resends = kind === "Connect with a fetch that resends";
    this.#fetch = kind === "gRPC" ? undefined : new SimulatedFetch(resends, random.pick(POOLINGS));
    const first = random.below(3);
    const { endpoints } = stage;
    const spreads = !isBalanced && random.chance(0.5);
    // Behind a load balancer in HTTP mode, a change of a stream reaches any member: also a failed one, until the health
    // checks notice. But a dead member's URL must not respond.
    const isSpread = (url: string) => spreads && url.endsWith(CHANGE) && stage.someDownMs === Infinity;
    const spread = (url: string) => {
      const up = endpoints.filter((_, i) => !stage.balancer.downSinceMs.has(stage.computers[i]));
      return up.length === 0 ? url : random.pick(up) + CHANGE;
    };
    const fetch: Fetch = (url, init) => this.#fetch!.fetch(isSpread(url) ? spread(url) : url, init);
    this.process.fetch = this.#fetch && fetch;
    const list = isBalanced ? [stage.balancer.url] : endpoints.map((_, i) => endpoints[(first + i) % endpoints.length]);
    const transports = kind === "gRPC"
      ? openTransports(list, {}, true)
      : list.map((url) => new ConnectTransport(url, kind === "Connect" ? undefined : fetch));
    this.etcd = new Client(transports.map((transport) => this.#tap(transport)), {
      connectTimeoutMs: this.#connectTimeoutMs,
      ...token ? { token: () => token(this) } : stage.hasUsers ? LOGIN : {},
    });
    stage.coverage.count(`programs over ${kind}`);
    this.tell(
      `starts at ${
        stage.cloud.network.addressOf(this.process.node)
      } over ${kind} with ${list}, connectTimeoutMs ${this.#connectTimeoutMs}`,
    );
  }

  /** Without a fault, a watcher that has begun is never created again, and over Connect all take one connection. */
  #tap(transport: Transport): Transport {
    const open = transport.open.bind(transport);
    transport.open = (path, headers, listener) => {
      const call = open(path, headers, listener);
      const { send, cancel } = call;
      if (path.endsWith("v1.Watch/Watch") && this.stage.isCalm) {
        if (this.#streamCount++ > 0) this.fail("independence", "its watchers take a second connection");
        call.cancel = () => (this.#streamCount--, cancel());
      }
      call.send = (message) => {
        const marks = path.includes("Watch/") && this.stage.isCalm ? latin1(message).match(/~[\w.]+~/g) : null;
        const again = marks?.find((mark) => this.begun.has(mark));
        if (again !== undefined) this.fail("independence", `the watcher ${again} is restarted`);
        send(message);
      };
      return call;
    };
    return transport;
  }

  nextId(): string {
    return `${this.name}.${++this.#count}`;
  }

  tell(text: string): void {
    this.stage.story.tell(() => `${this.name} ${text}`);
  }

  fail(rule: Rule, text: string): void {
    this.stage.fail(rule, `${this.name}: ${text}`);
  }

  /** Whether `error` is due to the token function. It may then fail a request, or a handle that has not begun. */
  lacksToken(error: unknown): boolean {
    return this.#hasTokenFunction && error instanceof EtcdError && error.status === "UNAUTHENTICATED";
  }

  /** For the stage's `lab`: runs `work` in this program's process, and continues in its own. */
  run<Result>(work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve) =>
      this.process.time.run(0, () =>
        work().then(
          (result) => this.stage.lab.time.run(0, () => resolve(result)),
          (error) => this.fail("crash", error.stack),
        ))
    );
  }

  /** Not by `setTimeout`, so that only the client's timers are counted. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.process.time.after(delayMs, resolve));
  }

  /** How long a handle stays open. */
  lifetime(): Promise<void> {
    return this.sleep(this.random.exponential(this.random.pick([5, 300, 5000, 200_000])));
  }

  /**
   * Makes a call, often with a deadline or a lock's `lost` as its signal. Resolves to its result or its error. A "request"
   * must fail after `connectTimeoutMs`; a "wait" need not, and takes no signal if it is for a "handle".
   */
  async call<Result>(
    what: string,
    kind: "request" | "wait" | "handle",
    make: (options: CallOptions) => Promise<Result>,
  ): Promise<Result | EtcdError> {
    const { stage, random } = this;
    const startMs = stage.nowMs;
    const label = `${what} (${this.nextId()})`;
    const deadline = new AbortController();
    const signals = [undefined, deadline.signal, random.pick([...this.held])?.lost];
    const signal = kind === "handle" ? undefined : random.pick(signals);
    const check = (delayMs: number, text: string, applies: () => boolean) =>
      this.process.time.after(delayMs, () => this.#pending.has(label) && applies() && this.fail("deadline", text));
    if (signal === deadline.signal) {
      this.process.time.after(random.exponential(random.pick([3, 1500])), () => {
        deadline.abort(new DOMException("The operation timed out.", "TimeoutError"));
        check(1, `${label} outlasts its deadline`, () => true);
      });
    }
    if (kind === "request" && stage.allDownMs < startMs) {
      check(
        this.#connectTimeoutMs + LATENESS_MS,
        `${label} outlasts connectTimeoutMs`,
        () => stage.allDownMs < startMs,
      );
    }
    this.#pending.add(label);
    stage.coverage.count(`call: ${what.split(" ")[0]}`);
    try {
      const result = await make({ signal });
      this.tell(`${label} succeeds after ${Math.round(stage.nowMs - startMs)} ms`);
      return result;
    } catch (error) {
      this.tell(`${label} fails after ${Math.round(stage.nowMs - startMs)} ms: ${error}`);
      if (!(error instanceof EtcdError)) throw error;
      stage.coverage.count(`error: ${error.code}`);
      if (this.isClosing || signal?.aborted || this.lacksToken(error)) return error;
      if (stage.isCalm) this.fail("independence", `${label} fails without a fault: ${error.message}`);
      else if (/auth token|user name/.test(error.code)) this.fail("deadline", `${label} does not log in again`);
      else if (/ECONNREFUSED/.test(error.message) && stage.someDownMs < startMs - 200 && stage.nowMs < startMs + 200) {
        this.fail("truth", `${label} does not fail over: ${error.message}`);
      }
      return error;
    } finally {
      this.#pending.delete(label);
    }
  }

  /** Runs a `for await` loop. Unless `isEnded`, only `close()` may end it: normally, and after it has revoked. */
  async loop(what: string, run: () => Promise<void>, isEnded: () => boolean): Promise<void> {
    this.#pending.add(what);
    await run().catch((error) => this.fail(this.isClosing ? "close" : "independence", `${what} throws ${error}`));
    this.#pending.delete(what);
    await this.sleep(0.01);
    if (!isEnded() && !this.isClosed) this.fail("close", `${what} ends before close() has`);
  }

  /** Closes the client, and exits. Resolves to the keys that must be gone. */
  async close(): Promise<string[]> {
    const { stage, process } = this;
    const startMs = stage.nowMs;
    const held = [...this.held];
    this.tell("closes its client");
    this.isClosing = true;
    const closed = this.etcd.close();
    if (held.some(({ lost }) => lost?.aborted === false)) this.fail("close", "close() does not abort `lost` at once");
    await closed;
    this.isClosed = true;
    if (stage.nowMs - startMs > CLOSE_MS + 3) this.fail("close", `close() takes ${stage.nowMs - startMs} ms`);
    await this.sleep(0.1);
    if (this.#pending.size > 0) this.fail("close", `still pending: ${[...this.#pending].join(", ")}`);
    if (process.timeouts.size > 0) this.fail("close", `${process.timeouts.size} timers are left`);
    const socketCount = this.#fetch?.openCount ?? process.sockets.size;
    if (socketCount > 0) this.fail("close", `${socketCount} sockets are left`);
    process.end({ code: 0 });
    return stage.isCalm ? held.map(({ key }) => key) : [];
  }
}
