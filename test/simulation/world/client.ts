/** A client: one operation after the other, mostly at the same member, until it is told to stop. */

import { detailsOf, errorInfoOf } from "../../../src/base/errors/details.ts";
import type { OwnReason } from "../../../src/base/errors/reasons.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/call.ts";
import type { Operation, Request } from "../observations.ts";
import { operationText, requestText } from "../checkers/text.ts";
import { AS_ROOT, type CallError, ROOT, startCall } from "./connection.ts";
import type { Login } from "./login.ts";
import type { Process } from "./machine.ts";
import type { Random } from "./random.ts";
import { encode } from "./requests.ts";
import type { Scheduled } from "./scheduler.ts";
import type { World } from "./world.ts";

/** Between two operations, on average. */
const THINK_MS = 420;
/** A token survives faults, so a client that logged in only when it had to would seldom do so during one. */
const EARLY_LOGIN_CHANCE = 0.15;

/** Answers that say for certain that nothing was done, and never will be. */
const DEFINITE: ReadonlySet<Code> = new Set([
  Code.INVALID_ARGUMENT,
  Code.NOT_FOUND,
  Code.OUT_OF_RANGE,
  Code.ALREADY_EXISTS,
  Code.PERMISSION_DENIED,
  Code.UNAUTHENTICATED,
]);

/** What members without a vote say to most requests: others are to be asked. */
const NOT_FOR_LEARNERS = "etcdserver: rpc not supported for learner";
/** The errors of a member whose disk is stalled or full. Like timeouts, they are judged once the faults have stopped. */
const DISK_REASONS: readonly OwnReason[] = ["MEMBER_DISK_STALLED", "MEMBER_OUT_OF_SPACE"];

export class Client {
  readonly #world: World;
  readonly #number: number;
  readonly #random: Random;
  /** In a world with users. */
  readonly #login: Login | undefined;
  #process: Process | undefined;
  #isStopped = false;
  /** The end of its pause, unless it has an operation. */
  #next: Scheduled | undefined;

  constructor(world: World, number: number, random: Random) {
    this.#world = world;
    this.#number = number;
    this.#random = random;
    this.#login = world.administrator?.newLogin(number, random);
    this.#pause();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Ends its pause with this request. False: it has an operation. */
  hurry(request: Request, delayMs: number): boolean {
    if (this.#next === undefined) return false;
    this.#next.cancel();
    this.#next = undefined;
    this.#world.scheduler.after(delayMs, () => this.#send(request));
    return true;
  }

  #pause(): void {
    const { scheduler, workload } = this.#world;
    this.#next = scheduler.after(1 + this.#random.exponential(THINK_MS), () => this.#send(workload.next()));
  }

  #send(request: Request): void {
    this.#next = undefined;
    if (this.#isStopped) return;
    const world = this.#world;
    const process = this.#chooseProcess(request);
    if (process === undefined) return this.#pause();
    if (this.#login !== undefined && (this.#login.isDue || this.#random.chance(EARLY_LOGIN_CHANCE))) {
      return this.#login.renew(process, () => this.#pause());
    }
    // Users may not compact.
    const isAsRoot = this.#login !== undefined && request.kind === "compact";
    const operation: Operation = {
      client: this.#number,
      asker: isAsRoot ? ROOT : this.#login?.asker,
      request,
      invoked: world.nextMoment(),
      invokedMs: world.scheduler.nowMs,
      outcome: { kind: "unknown" },
    };
    world.observations.operations.push(operation);
    world.coverage.count(`operations: ${request.kind}`);
    world.story.tell(() => `client ${this.#number} asks ${process.machine.name}: ${requestText(request)}`);
    const encoded = encode(request);
    const isImpatient = this.#random.chance(0.2) && !world.isHealed;
    const timeoutMs = isImpatient ? this.#random.within(20, 500) : this.#random.within(1500, 8000);
    const shown = isAsRoot ? AS_ROOT : this.#login?.shown ?? {};
    startCall(world, process, { ...encoded, timeoutMs, shown }, (answer, error) => {
      if (answer === undefined) this.#onError(operation, error!);
      else {
        const response = encoded.decode(answer);
        operation.outcome = {
          kind: "answered",
          returned: world.nextMoment(),
          returnedMs: world.scheduler.nowMs,
          response,
        };
        world.workload.learn(request, response);
      }
      world.story.tell(() => operationText(operation));
      this.#pause();
    });
  }

  /** Leases are renewed by leaders, also by those that are no longer and do not know. */
  #chooseProcess({ kind }: Request): Process | undefined {
    const world = this.#world;
    if (kind === "leaseKeepAlive" && this.#random.chance(0.5)) {
      return world.leadingProcess(this.#random) ?? world.readyProcess(this.#random);
    }
    if (!this.#process?.isReady) this.#process = world.readyProcess(this.#random);
    return this.#process;
  }

  #onError(operation: Operation, error: CallError): void {
    const world = this.#world;
    if (error instanceof RpcError && (DEFINITE.has(error.code) || error.message === NOT_FOR_LEARNERS)) {
      if (error.message === NOT_FOR_LEARNERS) this.#process = undefined;
      this.#login?.hear(error.message);
      world.coverage.count("operations refused");
      if (error.code === Code.PERMISSION_DENIED) world.coverage.count("operations without permission");
      operation.outcome = {
        kind: "refused",
        returned: world.nextMoment(),
        returnedMs: world.scheduler.nowMs,
        error: error.message,
      };
      return;
    }
    const why = error instanceof RpcError ? error.message : "no answer";
    world.coverage.count(`operations of unknown outcome`);
    world.story.tell(() => `client ${this.#number} hears: ${why}`);
    if (error instanceof RpcError && !mayFollowFault(error)) {
      world.violation(`${operationText(operation)} was answered ${error.code} ${error.message}`);
    }
    if (this.#random.chance(0.7)) this.#process = undefined;
  }
}

/** No fault of the machines or the network explains an internal error, nor any other of Keelson's own errors. */
function mayFollowFault({ code, details }: RpcError): boolean {
  const ownReason = errorInfoOf(detailsOf(details))?.reason;
  return code !== Code.INTERNAL && (ownReason === undefined || DISK_REASONS.some((reason) => reason === ownReason));
}
