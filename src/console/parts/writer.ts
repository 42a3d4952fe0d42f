/**
 * The requests of the write in progress. Cancel or a deadline ends them, so the write cannot continue later. A request
 * whose outcome is unknown is looked up (`settle`).
 */

import { latin1 } from "../../base/bytes.ts";
import type { Init, Method } from "../../client/messages/mod.ts";
import { EtcdError, isOutcomeUnknown } from "../../client/mod.ts";
import { type Cluster, isOverQuota } from "../../client/rollback/mod.ts";
import { checkReplacement, replacementCount } from "../replacement.ts";
import { etcd, learnWho } from "../session.ts";

/** The most unconfirmed attempts that are remembered for one write. */
const UNCONFIRMED_MAX = 8;

/**
 * What became of a request. "refused": it was not made, and never will be. "pending": it may still be on its way.
 * "compacted": the history no longer tells.
 */
export type Finding<Result> = { readonly made: Result } | "refused" | "pending" | "compacted";

export interface Attempt<Result> {
  /** Sends the request. Resolves to undefined if its condition does not hold. */
  send(): Promise<Result | undefined>;
  /** Looks up what became of the request. */
  find(): Promise<Finding<Result>>;
}

/**
 * The attempts whose outcome is unknown, by the name of their write. They belong to one form, dialog or Undo, and end
 * with it.
 */
export type Unconfirmed = Map<string, Attempt<unknown>[]>;

/** The errors of writes that may have been made, or may still be. */
const doubted = new WeakSet<object>();

let canceled: AbortSignal;
let unconfirmed: Unconfirmed;
let replacementCountAtBegin = 0;

/** Begins a write that `signal` cancels. The page runs one write at a time. */
export function beginWrite(signal: AbortSignal, earlier: Unconfirmed): void {
  canceled = signal;
  unconfirmed = earlier;
  replacementCountAtBegin = replacementCount.value;
}

/** Whether the cluster's data has been replaced since the write began. */
export function isWriteOutdated(): boolean {
  return replacementCount.value !== replacementCountAtBegin;
}

/** Rejects with an Error if the cluster's data has been replaced, which the page may not have noticed yet. */
export async function confirmHistory(): Promise<void> {
  await checkReplacement(readSignal());
  if (isWriteOutdated()) throw new Error("The cluster's data has been replaced, so nothing was written to it.");
}

/** Returns the signal for a request of the write. Throws if the write has been canceled. */
export function readSignal(): AbortSignal {
  canceled.throwIfAborted();
  return canceled;
}

/** Sends a request of the write. A request that changes keys or settings belongs in an `Attempt`. */
export function call<Request, Response>(method: Method<Request, Response>, request: Init<Request>): Promise<Response> {
  return etcd.call(method, request, { signal: readSignal() });
}

/**
 * Makes an attempt. Unless it succeeds, this looks up whether it was made all the same, or an earlier attempt of the
 * same `name`: a response may be lost, and a browser may send a request twice without saying so. Attempts of one name
 * must exclude each other. Resolves to undefined only if none of them was made.
 */
export async function settle<Result>(name: string, attempt: Attempt<Result>): Promise<Result | undefined> {
  await confirmHistory();
  const earlier = (unconfirmed.get(name)?.splice(0) ?? []) as Attempt<Result>[];
  let failure: unknown;
  try {
    const result = await attempt.send();
    if (result !== undefined) return result;
  } catch (error) {
    failure = error;
  }
  const isLost = isUnanswered(failure);
  const open: Attempt<Result>[] = [];
  let doubt: unknown;
  // A refusal may answer the browser's second copy of a request, which the client then reports as unknown.
  const mayBeMade = failure === undefined || (failure instanceof EtcdError && isOutcomeUnknown(failure));
  for (const each of mayBeMade ? [...earlier, attempt] : earlier) {
    const finding = await findInSameHistory(each).catch((error): Finding<Result> => {
      doubt ??= error;
      return error instanceof EtcdError && error.reason === "REQUIRED_REVISION_HAS_BEEN_COMPACTED"
        ? "compacted"
        : "pending";
    });
    if (typeof finding === "object") return finding.made;
    if (finding === "compacted") doubt = new Error("The history that shows the outcome has been compacted.");
    // A request that was answered is no longer on its way.
    if (finding === "pending" && (each !== attempt || isLost || doubt !== undefined)) open.push(each);
  }
  if (open.length > 0 && !isWriteOutdated()) unconfirmed.set(name, open.slice(-UNCONFIRMED_MAX));
  // A failed condition also fails the earlier attempts that are on their way.
  if (doubt !== undefined || (failure !== undefined && open.length > 0)) {
    const error = failure ?? doubt;
    doubted.add(error as object);
    throw error;
  }
  if (failure === undefined || isLost) return undefined;
  throw failure;
}

/** Another history may have a change that looks like the attempt's. */
async function findInSameHistory<Result>(attempt: Attempt<Result>): Promise<Finding<Result>> {
  const finding = await attempt.find();
  if (typeof finding === "object") await confirmHistory();
  return finding;
}

function isUnanswered(error: unknown): boolean {
  // The client doubts even a refusal, because a browser may resend a request. The refusal itself is then the cause.
  const first = error instanceof EtcdError && error.cause instanceof EtcdError ? error.cause : error;
  // A member can report an exceeded quota for a write that it has applied, but it never applies one afterwards.
  return first instanceof EtcdError && isOutcomeUnknown(first) && !isOverQuota(first);
}

/**
 * Sends the requests that cannot be looked up, since users, roles and namespaces have no history. If the response to
 * one is lost, the refusal of its repetition is in doubt too.
 */
export const writer: Cluster = {
  async call(method, request, options) {
    const signal = AbortSignal.any([readSignal(), ...options?.signal ? [options.signal] : []]);
    const send = () => etcd.call(method, request, { ...options, signal });
    const name = method.path + latin1(method.request.encode(request));
    return (await settle(name, { send, find: () => Promise.resolve("pending") }))!;
  },
};

/** Reloads the user after a write that may have ended its login. A failure does not make the write a failed one. */
export async function relearnWho(): Promise<void> {
  await learnWho().catch(() => {});
}

/** Whether the write that has failed with `error` may have been made, or may still be. */
export function mayBeWritten(error: unknown): boolean {
  return doubted.has(error as object);
}
