/** Calls that count against the limits of one client from their admission to their end. */
import type { Clock } from "../../io/clock.ts";
import type { Caller } from "../../member/mod.ts";
import type { BudgetShare, ClientAccount } from "../../transport/admission/mod.ts";
import {
  type Code,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type StreamCall,
  type UnaryCall,
} from "../../transport/rpc/call/mod.ts";

/** For the rate limit, this many bytes of a request or response count as one additional request. */
const REQUEST_COST_SIZE = 4096;

/** One open call in the account of its client. */
export class Charge {
  readonly share: BudgetShare;
  readonly client: ClientAccount;
  readonly #clock: Clock;
  #isOver = false;

  constructor(share: BudgetShare, { refusal, credential }: Caller, clock: Clock) {
    this.share = share;
    this.client = share.charge(refusal !== undefined ? "guests" : credential === undefined ? "address" : "user");
    this.#clock = clock;
  }

  /** Counts the bytes that the call transfers against the rate limit, as additional requests. */
  count(size: number): void {
    this.share.countRequests(this.client, size / REQUEST_COST_SIZE, this.#clock.monotonicMs());
  }

  end(): void {
    if (!this.#isOver) this.share.uncharge(this.client);
    this.#isOver = true;
  }

  /** Ends the charge of a call whose handler has thrown. The transport then fails the call. */
  rethrow(reason: unknown): never {
    this.end();
    throw reason;
  }
}

export class ChargedUnaryCall extends ForwardedUnaryCall {
  readonly #charge: Charge;

  constructor(call: UnaryCall, charge: Charge) {
    super(call);
    this.#charge = charge;
  }

  override get budget(): BudgetShare {
    return this.#charge.share;
  }

  override reply(message: Uint8Array): void {
    this.#charge.count(message.length);
    this.#charge.end();
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    this.#charge.count(body.size);
    this.#charge.end();
    super.replyBody(body);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.#charge.end();
    super.fail(code, message, details);
  }
}

export class ChargedStreamCall extends ForwardedStreamCall {
  readonly #charge: Charge;

  constructor(call: StreamCall, charge: Charge) {
    super(call);
    this.#charge = charge;
  }

  override get budget(): BudgetShare {
    return this.#charge.share;
  }

  override send(message: Uint8Array): boolean {
    this.#charge.count(message.length);
    return super.send(message);
  }

  override sendBody(body: MessageBody): boolean {
    this.#charge.count(body.size);
    return super.sendBody(body);
  }

  override end(): void {
    this.#charge.end();
    super.end();
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.#charge.end();
    super.fail(code, message, details);
  }
}
