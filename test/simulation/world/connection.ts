/** A client's way to one member: calls that are answered, fail, or are never heard of again. */

import { utf8 } from "../../../src/base/bytes.ts";
import { Code, RpcError } from "../../../src/transport/rpc/call/call.ts";
import {
  gatherMessage,
  type LocalCallOptions,
  type LocalMessage,
  startStream,
  startUnary,
} from "../../../src/transport/rpc/call/local.ts";
import type { Asker } from "../observations.ts";
import type { Process } from "./machine.ts";
import type { World } from "./world.ts";

/** Why a call has no answer: an error that the member sent, or that nothing is known. */
export type CallError = RpcError | "unknown";

export interface PendingCall {
  readonly process: Process;
  /** The connection is gone, or the caller waits no longer. */
  fail(): void;
}

/** What a call shows of its caller. */
export type Shown = Pick<LocalCallOptions, "metadata" | "certificate">;

/** Whoever shows this certificate is the administrator, where members have users. */
export const AS_ROOT: Shown = { certificate: utf8("root") };
export const ROOT: Asker = { name: "root", password: undefined };

export interface CallOptions {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly timeoutMs: number;
  readonly shown?: Shown;
}

/** What runs in the member's process: begins something, and may be told to stop it. */
type Begin<PeerResponse> = (
  answer: (value: PeerResponse) => void,
  fail: (reason: unknown) => void,
) => (() => void) | undefined;

/** Asks a member for something. `settle` is called exactly once, later. */
export function ask<PeerResponse>(
  world: World,
  process: Process,
  timeoutMs: number,
  begin: Begin<PeerResponse>,
  settle: (answer: PeerResponse | undefined, error: CallError | undefined) => void,
): void {
  const { scheduler } = world;
  let isSettled = false;
  let cancel: (() => void) | undefined;
  const finish = (answer: PeerResponse | undefined, error: CallError | undefined): void => {
    if (isSettled) return;
    isSettled = true;
    timeout.cancel();
    world.calls.delete(pending);
    settle(answer, error);
  };
  const giveUp = (): void => {
    finish(undefined, "unknown");
    process.time.run(world.clientDelayMs(), () => cancel?.());
  };
  const pending: PendingCall = { process, fail: () => void scheduler.after(world.clientDelayMs(), giveUp) };
  const timeout = scheduler.after(timeoutMs, giveUp);
  world.calls.add(pending);
  process.time.run(world.clientDelayMs(), () => {
    cancel = begin(
      (answer) => void scheduler.after(world.clientDelayMs(), () => finish(answer, undefined)),
      (reason) => void scheduler.after(world.clientDelayMs(), () => finish(undefined, reason as CallError)),
    );
  });
}

/** Calls a method that answers once, a stream's first answer included. */
export function startCall(
  world: World,
  process: Process,
  { path, bytes, timeoutMs, shown }: CallOptions,
  settle: (answer: Uint8Array | undefined, error: CallError | undefined) => void,
): void {
  ask<Uint8Array>(world, process, timeoutMs, (answer, fail) => {
    const method = process.methods.get(path);
    if (method === undefined) throw new Error(`${path} is not served`);
    // Behind a front an answer may break off.
    const take = (message: LocalMessage) => gatherMessage(message).then(answer, () => fail("unknown"));
    if (method.kind === "unary") {
      const call = startUnary(method, bytes, { ...shown, budget: process.budget });
      call.response.then(take, fail);
      return () => call.cancel(CANCELED);
    }
    const call = startStream(method, undefined, { ...shown, budget: process.budget });
    call.write(bytes);
    call.receive().then((message) => {
      call.cancel(CANCELED);
      if (message === undefined) fail("unknown");
      else take(message);
    }, fail);
    return () => call.cancel(CANCELED);
  }, settle);
}

export const CANCELED = new RpcError(Code.CANCELED, "context canceled");
