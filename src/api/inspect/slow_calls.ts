/** keelson.v1.Inspect/SlowCalls: streams the most recent slow calls, and then each new one as it ends. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type SlowCall, SlowCallSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Clock } from "../../io/clock.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import type { Call } from "../../transport/rpc/call/mod.ts";
import { type Caller, clientNameOf, type StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";
import type { ResponseStream } from "../implementation.ts";
import { Wakeup } from "../message_streams.ts";
import { keysIn, type NamedKeys, RequestHeads } from "./request_heads.ts";

const SLOW_CALLS_KEPT = 200;

export interface SlowCallFacts {
  readonly call: Call;
  readonly head: Uint8Array | undefined;
  readonly durationMs: number;
  readonly requestSize: number;
  readonly responseSize: number;
  readonly code: number;
  readonly phases: ReadonlyMap<string, number>;
}

interface Noted {
  readonly keys: NamedKeys | undefined;
  readonly message: SlowCall;
}

export class SlowCalls {
  readonly heads = new RequestHeads();
  readonly #facade: StateFacade;
  readonly #clock: Clock;
  readonly #noted: Noted[] = [];
  /** The number of calls that were removed from the front of `#noted`. */
  #droppedCount = 0;
  readonly #subscribers = new Set<Wakeup>();

  constructor(facade: StateFacade, clock: Clock) {
    this.#facade = facade;
    this.#clock = clock;
  }

  /** Records a slow call. Its user is resolved here and not for every call, because few calls are slow. */
  note({ call, head, durationMs, requestSize, responseSize, code, phases }: SlowCallFacts): void {
    const keys = head && keysIn(call.path, head);
    const ms = (name: string) => phases.get(name) ?? 0;
    const facts: MessageInitShape<typeof SlowCallSchema> = {
      timeMs: BigInt(Math.round(this.#clock.wallMs())),
      method: call.path,
      ...keys,
      phases: phases.size === 0 ? undefined : {
        queueMs: ms("queue"),
        diskMs: ms("disk"),
        quorumMs: ms("raft"),
        applyMs: ms("apply"),
        sendingMs: ms("sending"),
      },
      durationMs,
      requestSize: BigInt(requestSize),
      responseSize: BigInt(responseSize),
      remote: call.peer,
      code,
    };
    void this.#userOf(call).then((user) => {
      this.#noted.push({ keys, message: create(SlowCallSchema, { ...facts, user }) });
      this.#droppedCount += this.#noted.splice(0, this.#noted.length - SLOW_CALLS_KEPT).length;
      for (const { wake } of this.#subscribers) wake();
    });
  }

  /** Yields the recorded calls, then new ones. A client that lags by more than SLOW_CALLS_KEPT calls misses some. */
  async *follow(call: ResponseStream, caller: Caller): AsyncGenerator<SlowCall> {
    const wakeup = new Wakeup(call);
    this.#subscribers.add(wakeup);
    call.sendHeaders();
    try {
      for (let position = 0; !call.isClosed;) {
        position = Math.max(position, this.#droppedCount);
        const noted = this.#noted.at(position - this.#droppedCount);
        if (noted === undefined) {
          await wakeup.wait();
          continue;
        }
        position++;
        const denied = this.#facade.access.checkUser(caller);
        if (denied !== undefined) throw fromApply(denied);
        if (this.#isVisible(noted, caller)) yield noted.message;
        await Scheduler.of(this.#clock).pace(call.budget.time);
      }
    } finally {
      this.#subscribers.delete(wakeup);
    }
  }

  async #userOf(call: Call): Promise<string> {
    const caller = await this.#facade.callerOf(call);
    return typeof caller === "string" ? "" : clientNameOf(caller);
  }

  /**
   * Whether `caller` may see a recorded slow call. Root sees every call. Other users see their own calls, and calls
   * about keys that they may read.
   */
  #isVisible({ keys, message: { user } }: Noted, caller: Caller): boolean {
    const { access } = this.#facade;
    const isOwn = user !== "" && clientNameOf(caller) === user;
    return isOwn || access.checkAdmin(caller) === undefined ||
      keys !== undefined && access.checkRead(caller, keys.key, keys.rangeEnd) === undefined;
  }
}
