/** A real member on a simulated disk and clock, called through its own Methods. */
import { expect } from "bun:test";
import {
  create,
  type DescMessage,
  type DescMethodServerStreaming,
  type DescMethodStreaming,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { Budget, type BudgetShare } from "../../src/transport/admission/budget.ts";
import { type ClientLimits } from "../../src/transport/admission/pools.ts";
import type { KeySpan } from "../../src/base/key_spans.ts";
import type { AuditLog } from "../../src/io/audit.ts";
import type { Entropy } from "../../src/io/entropy.ts";
import { silentLogger } from "../../src/io/log.ts";
import { Code, type Method, RpcError } from "../../src/transport/rpc/call/call.ts";
import {
  gatherMessage,
  type LocalCallOptions,
  type LocalStreamCall,
  type LocalUnaryCall,
  startStream,
  startUnary,
} from "../../src/transport/rpc/call/local.ts";
import { systemCrypto } from "../../src/io/system/mod.ts";
import { Member, type MemberOptions } from "../../src/member/mod.ts";
import { checkAfterTest } from "./held.ts";
import { plainPasswords } from "./passwords.ts";
import { SimulatedClock } from "./simulated_clock.ts";
import { SimulatedDisk, SimulatedRandom } from "./simulated_disk.ts";
import { servicesOf } from "./services.ts";

export interface TestMemberOptions {
  readonly seed?: number;
  readonly disk?: SimulatedDisk;
  readonly clock?: SimulatedClock;
  readonly member?: Partial<MemberOptions>;
  readonly txnOperationsMax?: number;
  /** Calls that take longer are logged. */
  readonly warningUnaryMs?: number;
  /** Bytes that responses may hold in memory. */
  readonly budget?: number;
  readonly limits?: ClientLimits;
  readonly audit?: AuditLog;
  readonly auditedReads?: readonly KeySpan[];
}

/** etcd's defaults, but a small log segment, so that a few requests fill one. */
export const MEMBER_DEFAULTS = {
  crypto: systemCrypto,
  passwords: plainPasswords,
  log: silentLogger,
  dataDirectory: "data",
  walDirectory: "",
  walSegmentSize: 16 * 1024,
  tickMs: 100,
  electionTicks: 10,
  snapshotCatchUpEntries: 5000,
  snapshotCount: 10_000,
  walsMax: 5,
  snapshotsMax: 5,
  requestSizeMax: 1.5 * 1024 * 1024,
  compactionBatchLimit: 0,
  compactionSleepMs: 0,
} as const satisfies Partial<MemberOptions>;

/** A call in progress. The test can await its `response`, or cancel the `call`. */
export interface StartedCall<Response> {
  readonly response: Promise<Response>;
  readonly call: LocalUnaryCall;
}

/** The caller's credentials: its metadata and its client certificate. */
export type Shown = Pick<LocalCallOptions, "peer" | "metadata" | "certificate">;

export class TestMember {
  readonly member: Member;
  readonly methods: ReadonlyMap<string, Method>;
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  /** Counts the memory that responses hold. */
  readonly budget: Budget;
  /** `fatal` lists every fatal error that the member has reported, and `failure` resolves to the first. */
  readonly fatal: Error[];
  readonly failure: Promise<Error>;
  /** All calls come over one connection. */
  readonly #connection: BudgetShare;
  readonly #calls: (LocalStreamCall | LocalUnaryCall)[] = [];

  private constructor(
    member: Member,
    methods: readonly Method[],
    disk: SimulatedDisk,
    clock: SimulatedClock,
    budget: Budget,
    fatal: Error[],
    failure: Promise<Error>,
  ) {
    this.member = member;
    this.methods = new Map(methods.map((method) => [method.path, method]));
    this.disk = disk;
    this.clock = clock;
    this.budget = budget;
    this.#connection = budget.share("local");
    this.fatal = fatal;
    this.failure = failure;
  }

  /** Starts a member, but leaves it to the caller to run the clock. Use it if the disk may fail during the start. */
  static async begin(options: TestMemberOptions = {}): Promise<TestMember> {
    const { seed = 1, clock = new SimulatedClock() } = options;
    const disk = options.disk ?? new SimulatedDisk({ seed });
    const fatal: Error[] = [];
    const { promise: failure, resolve: onFailure } = Promise.withResolvers<Error>();
    const member = await Member.start({
      ...MEMBER_DEFAULTS,
      disk,
      clock,
      entropy: seededEntropy(seed),
      name: "test",
      peerUrls: ["http://localhost:2380"],
      clientUrls: ["http://localhost:2379"],
      clusterToken: "etcd-cluster",
      warningApplyMs: () => 100,
      onFatal: (reason) => {
        fatal.push(reason);
        onFailure(reason);
      },
      ...options.member,
    });
    const budget = new Budget(options.budget, options.limits);
    const { txnOperationsMax, warningUnaryMs, audit, auditedReads } = options;
    const methods = servicesOf(member, clock, {
      txnOperationsMax,
      warningUnaryMs: warningUnaryMs === undefined ? undefined : () => warningUnaryMs,
      log: options.member?.log,
      audit,
      auditedReads,
    });
    return new TestMember(member, methods, disk, clock, budget, fatal, failure);
  }

  static async start(options: TestMemberOptions = {}): Promise<TestMember> {
    const clock = options.clock ?? new SimulatedClock();
    const server = await clock.run(TestMember.begin({ ...options, clock }));
    checkAfterTest(() => server.#checkNothingHeld());
    return server;
  }

  /** Calls a unary method, and runs the clock until it responds. */
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    shown?: Shown,
  ): Promise<MessageShape<O>> {
    return this.clock.run(this.startCall(method, request, shown).response);
  }

  /** Starts a unary call. Its request's buffer is overwritten as soon as the contract allows it. */
  startCall<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    shown?: Shown,
  ): StartedCall<MessageShape<O>> {
    const found = this.#method(method);
    if (found.kind !== "unary") throw new Error(`${found.path} is not unary`);
    const bytes = toBinary(method.input, create(method.input, request));
    const call = startUnary(found, bytes, { ...shown, budget: this.#connection });
    this.#calls.push(call);
    bytes.fill(0xff);
    const decode = (message: Uint8Array): MessageShape<O> => fromBinary(method.output, message);
    // A whole message takes no further microtask, or the error of a later call would overtake it.
    const response = call.response.then((message) =>
      message instanceof Uint8Array ? decode(message) : gatherMessage(message).then(decode)
    );
    // A test may await the response much later, or never, so a failure must not be an unhandled rejection.
    response.catch(() => {});
    return { response, call };
  }

  /** Returns "code text" of the call's error, or "no error" if the call succeeds. */
  async errorOf<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    shown?: Shown,
  ): Promise<string> {
    try {
      await this.call(method, request, shown);
    } catch (reason) {
      const { code, message } = reason as RpcError;
      return `${code} ${message}`;
    }
    return "no error";
  }

  /** Starts a stream, with the request of a server-streaming method. */
  stream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O> | DescMethodServerStreaming<I, O>,
    request?: MessageInitShape<I>,
    shown?: Shown,
  ): TestStream<I, O> {
    const found = this.#method(method);
    if (found.kind === "unary") throw new Error(`${found.path} is unary`);
    const bytes = request === undefined ? undefined : toBinary(method.input, create(method.input, request));
    const call = startStream(found, bytes, { ...shown, budget: this.#connection });
    this.#calls.push(call);
    bytes?.fill(0xff);
    return new TestStream(this.clock, call, method.input, method.output);
  }

  async stop(): Promise<void> {
    await this.clock.run(this.member.stop());
  }

  /** Stops the member cleanly, and starts a new one with default options on the same disk. */
  async restart(): Promise<TestMember> {
    await this.stop();
    const disk = this.disk.kill({ seed: 1 });
    return await TestMember.start({ disk });
  }

  /**
   * Cancels the calls that the test has left open, and checks that the member then holds no budget and no range. A
   * member that has failed or lost its disk is not checked, because its process would have exited.
   */
  async #checkNothingHeld(): Promise<void> {
    if (this.fatal.length > 0 || this.disk.isDead) return;
    for (const call of this.#calls) call.cancel(new RpcError(Code.CANCELED, "context canceled"));
    await this.clock.settle();
    const held = { bytes: this.budget.used, ranges: this.member.keyspace.store.openRangeCount };
    expect(held).toEqual({ bytes: 0, ranges: 0 });
  }

  #method(method: { readonly parent: { readonly typeName: string }; readonly name: string }): Method {
    const path = `/${method.parent.typeName}/${method.name}`;
    const found = this.methods.get(path);
    if (found === undefined) throw new Error(`${path} is not served`);
    return found;
  }
}

/** The client's end of a stream. */
export class TestStream<I extends DescMessage, O extends DescMessage> {
  readonly call: LocalStreamCall;
  readonly #clock: SimulatedClock;
  readonly #input: I;
  readonly #output: O;

  constructor(clock: SimulatedClock, call: LocalStreamCall, input: I, output: O) {
    this.#clock = clock;
    this.call = call;
    this.#input = input;
    this.#output = output;
  }

  send(request: MessageInitShape<I>): void {
    this.call.write(toBinary(this.#input, create(this.#input, request)));
  }

  /** Runs the clock until the next message arrives. Returns undefined at the end of the stream. */
  next(): Promise<MessageShape<O> | undefined> {
    return this.#clock.run(this.receive());
  }

  /** Like `next`, but the caller must run the clock. */
  async receive(): Promise<MessageShape<O> | undefined> {
    const message = await this.call.receive();
    return message === undefined ? undefined : fromBinary(this.#output, await gatherMessage(message));
  }
}

export function seededEntropy(seed: number): Entropy {
  const random = new SimulatedRandom(seed);
  return {
    fill(target) {
      for (let i = 0; i < target.length; i++) target[i] = random.below(256);
      return target;
    },
  };
}
