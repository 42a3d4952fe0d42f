/** keelson.v1.Inspect/SlowCalls: the last ones, and each new one as it ends. */
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { SlowCallSchema, SlowCallsRequestSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Clock } from "../../io/clock.ts";
import type { Call, StreamCall } from "../../transport/rpc/call/mod.ts";
import { type Caller, clientNameOf, type StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";
import { decodeStreamMessage, fail } from "../request.ts";
import { keysIn, type NamedKeys, RequestHeads } from "./request_heads.ts";

/** Slow calls that are remembered, and bytes of them that may wait for a client that watches them. */
const SLOW_CALLS_KEPT = 200;
const SLOW_CALLS_QUEUED_SIZE_MAX = 256 * 1024;

/** A call that has taken long. */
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
  readonly user: string;
  readonly keys: NamedKeys | undefined;
  readonly message: Uint8Array;
}

export class SlowCalls {
  readonly heads = new RequestHeads();
  readonly #facade: StateFacade;
  readonly #clock: Clock;
  readonly #noted: Noted[] = [];
  readonly #watching = new Map<StreamCall, Caller>();

  constructor(facade: StateFacade, clock: Clock) {
    this.#facade = facade;
    this.#clock = clock;
  }

  /** Who it was is found out only now: hardly any call is slow. */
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
      const message = toBinary(SlowCallSchema, create(SlowCallSchema, { ...facts, user }));
      const noted = { user, keys, message };
      this.#noted.push(noted);
      if (this.#noted.length > SLOW_CALLS_KEPT) this.#noted.shift();
      for (const [stream, caller] of this.#watching) this.#show(stream, caller, noted);
    });
  }

  open(call: StreamCall, request: Uint8Array, caller: Caller): void {
    decodeStreamMessage(SlowCallsRequestSchema, request);
    this.#watching.set(call, caller);
    call.onCancel(() => this.#watching.delete(call));
    call.sendHeaders();
    for (const noted of this.#noted) this.#show(call, caller, noted);
  }

  async #userOf(call: Call): Promise<string> {
    const caller = await this.#facade.callerOf(call);
    return typeof caller === "string" ? "" : clientNameOf(caller);
  }

  /** To administrators all; to others their own, and what is about keys that they may read. */
  #show(stream: StreamCall, caller: Caller, { user, keys, message }: Noted): void {
    const { access } = this.#facade;
    const denied = access.checkUser(caller);
    if (denied !== undefined) {
      this.#watching.delete(stream);
      return fail(stream, fromApply(denied));
    }
    // Anonymous calls differ from those with a certificate that has no name.
    const isOwn = user !== "" && clientNameOf(caller) === user;
    const isVisible = isOwn || access.checkAdmin(caller) === undefined ||
      keys !== undefined && access.checkRead(caller, keys.key, keys.rangeEnd) === undefined;
    // A client that does not read misses some.
    if (isVisible && stream.queuedSize < SLOW_CALLS_QUEUED_SIZE_MAX) stream.send(message);
  }
}
