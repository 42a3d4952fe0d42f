/** Implements the `lock` and `elect` commands. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { rawBytes, rawText } from "../../base/text/raw_text.ts";
import { Candidacy, EtcdError, grant, observeLeader } from "../../client/mod.ts";
import { KV } from "../../client/messages/mod.ts";
import {
  badArguments,
  CommandError,
  type Console,
  ExitCode,
  failed,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { type HeldLock, LockDeadline, LockGuard, runLocked } from "./child/mod.ts";
import { openSession, type Session } from "../../connection/mod.ts";

/** Seconds after which a leadership ends if its holder is gone (etcdctl's value). */
const ELECTION_TTL = 60;

export async function lock(invocation: Invocation): Promise<number> {
  const { arguments: [name, ...command], console, flags } = invocation;
  if (name === undefined) throw badArguments("lock takes a lock name argument and an optional command to execute");
  const timeoutMs = flags.duration("timeout");
  if (timeoutMs < 0) throw badArguments("--timeout must not be negative");
  const session = await openSession(invocation);
  const wanted = { name, value: "", ttl: Number(flags.integer("ttl")), timeoutMs };
  if (command.length === 0) return await holding(session, console, wanted, undefined);
  using guard = await LockGuard.start();
  return await holding(session, console, wanted, async (held) => {
    const { key, revision, fencingToken, lost, deadline, isHeld } = held;
    const variables = {
      ETCD_LOCK_KEY: rawText(key),
      ETCD_LOCK_REV: String(revision),
      KEELSON_FENCING_TOKEN: String(fencingToken),
    };
    await deadline.untilDecided();
    if (lost.aborted) throw lockLost("before the command was started", lost);
    const { problem, wasStopped } = await runLocked(command, { ...console.environment, ...variables }, held, guard);
    // Processes that the command has left behind on purpose must not be killed from now on.
    guard[Symbol.dispose]();
    if (wasStopped) {
      await deadline.untilDecided();
      if (lost.aborted) throw lockLost("while the command ran, so the command was stopped", lost);
      throw failed(
        "the lock was about to expire, so the command was stopped\nA longer --ttl outlasts a longer outage.",
      );
    }
    if (!await isHeld()) throw lockLost("before the command had ended", lost);
    if (problem === undefined) return ExitCode.SUCCESS;
    throw new CommandError(problem.exitCode, problem.message);
  });
}

function lockLost(when: string, lost: AbortSignal): CommandError {
  return lossError(`the lock was lost ${when}; another client may have held it meanwhile`, lost);
}

/** Adds to `message` why the lease could not be renewed, if that is known. */
function lossError(message: string, { reason }: AbortSignal): CommandError {
  const cause = reason?.cause instanceof EtcdError ? `\nThe lease could not be renewed: ${reason.cause.message}` : "";
  return failed(message + cause);
}

export async function elect(invocation: Invocation): Promise<number> {
  const { arguments: args, flags, console } = invocation;
  if (args.length !== 1 && args.length !== 2) {
    throw badArguments("elect takes one election name argument and an optional proposal argument");
  }
  const isListening = flags.boolean("listen");
  if (args.length === 1 && !isListening) throw badArguments("no proposal argument but -l not set");
  if (args.length === 2 && isListening) throw badArguments("proposal given but -l is set");
  const session = await openSession(invocation);
  const wanted = { name: args[0], value: args[1], ttl: ELECTION_TTL, timeoutMs: 0 };
  if (!isListening) return await holding(session, console, wanted, undefined);

  const interrupted = new Interruption(console).signal;
  const observe = async () => {
    for await (const response of observeLeader(session.caller, args[0], interrupted)) session.show("get", { response });
  };
  await session.checked(unlessInterrupted(observe(), interrupted));
  return ExitCode.SUCCESS;
}

interface Wanted {
  readonly name: string;
  readonly value: string;
  readonly ttl: number;
  /** How long to wait for the lock or the leadership. 0 means no limit. */
  readonly timeoutMs: number;
}

interface Held extends HeldLock {
  /** The revision at which the lock was acquired. */
  readonly revision: bigint;
  /** The create revision of the key, which client libraries use as their token too. */
  readonly fencingToken: bigint;
  /** Checks whether the lock is still held. This also detects a loss that `lost` has not reported yet. */
  isHeld(): Promise<boolean>;
}

/** Holds a lock or a leadership while `work` runs or, without `work`, until the process is interrupted. */
async function holding(
  session: Session,
  console: Console,
  { name, value, ttl, timeoutMs }: Wanted,
  work: ((held: Held) => Promise<number>) | undefined,
): Promise<number> {
  const interrupted = new Interruption(console).signal;
  const timeout = timeoutMs > 0 ? timeoutSignal(timeoutMs) : undefined;
  const signal = timeout === undefined ? interrupted : AbortSignal.any([interrupted, timeout]);
  const explainTimeout = (error: unknown): never => {
    if (!timeout?.aborted) throw error;
    throw failed(`the lock was not acquired within ${formatDuration(timeoutMs)}`);
  };
  const hold = async (): Promise<number> => {
    const lease = await grant(session.caller, ttl, { signal }).catch(explainTimeout);
    const candidacy = new Candidacy(session.caller, name, lease);
    try {
      const revision = await candidacy.win(rawBytes(value), { signal }).catch(explainTimeout);
      const { key, createRevision: fencingToken, lost } = candidacy;
      const isHeld = async () => lease.isHeld && await candidacy.isQueued(session.deadline()).catch(() => true);
      const deadline = new LockDeadline(lease);
      if (work !== undefined) return await work({ key, revision, fencingToken, lost, deadline, isHeld });
      session.show("get", { response: await session.caller.call(KV.range, { key }) });
      await new Promise<void>((resolve, reject) => {
        if (interrupted.aborted) resolve();
        interrupted.addEventListener("abort", () => resolve());
        const onLost = () => reject(lossError("session expired", lost));
        if (lost.aborted) onLost();
        lost.addEventListener("abort", onLost);
      });
      return ExitCode.SUCCESS;
    } finally {
      // Revoking the lease also deletes the key, which releases the lock.
      if (!lease.lost.aborted) await lease.revoke(session.deadline());
    }
  };
  return await session.checked(unlessInterrupted(hold(), interrupted)) ?? ExitCode.ERROR;
}

/** Awaits `action`. Returns undefined if an interrupt of the process has canceled it. */
async function unlessInterrupted<Result>(action: Promise<Result>, interrupted: AbortSignal) {
  try {
    return await action;
  } catch (error) {
    if (interrupted.aborted && error instanceof EtcdError && error.status === "CANCELED") return undefined;
    throw error;
  }
}
