import type { AuthError, Requester } from "../../state/auth/mod.ts";
import type { Verdict, WatchCreateRequest, WatchOwner, WatchStream } from "../../state/watch/mod.ts";
import type { JobState } from "../../base/steps.ts";
import { type AccessOptions, type Caller, type Common, isRestricted, usersNamed } from "../common/mod.ts";
import type { Timer } from "../../io/clock.ts";

/**
 * How long a watcher waits for its permission to come back. Provisioning tools revoke and grant again, or delete a user
 * and add it again, and no common client resumes a watcher that was cancelled.
 */
export const WATCH_SUSPENSION_MS = 60_000;

export interface WatchRightsParts extends Pick<Common, "clock" | "replica" | "runJob"> {
  readonly access: AccessOptions;
}

/** The RPC that a stream of watchers belongs to. */
export interface GuardedWatch {
  readonly owner: WatchOwner;
  /** The cancel reason for a watcher whose permission has not come back. */
  readonly denialText: (denied: AuthError, key: Uint8Array, rangeEnd: Uint8Array) => string;
  /** Ends the RPC in a way that makes its client authenticate again and resume its watchers. */
  readonly reauthenticate: () => void;
}

/** One pass that rechecks the permissions of a stream's watchers. */
interface Review {
  readonly steps: Generator<undefined, void>;
  /** Whether any watcher was suspended for outdated credentials, and whether any was for lack of permission. */
  isStale: boolean;
  isDenied: boolean;
}

/** A caller that has created a watcher. */
interface Creator {
  readonly requester: Requester;
  /**
   * The user's name, or all names in an OIDC token. Each review maps them to users again, and keeps a watcher that any
   * of those users may read.
   */
  readonly usernames: readonly string[];
}

interface Open {
  readonly stream: WatchStream;
  readonly watch: GuardedWatch;
  /** The callers that created watchers. A caller with a renewed token replaces its earlier entry. */
  readonly creators: Map<string, Creator>;
  /** The names under which `#byUser` lists the stream. */
  readonly names: Set<string>;
  /**
   * Whether a watcher's creator logged in with a password. A password change does not affect callers that use a
   * certificate or an OIDC token.
   */
  usesPassword: boolean;
  /** Whether a watcher's creator would be only a guest if authentication were disabled. */
  hasConfinedUser: boolean;
  /** Whether the stream's watchers have yet to be reviewed after a change that concerns them. */
  isDue: boolean;
  /** Whether the last review suspended a watcher. If so, a newly granted permission also requires a review. */
  hasSuspended: boolean;
  review: Review | undefined;
  /** Whether the stream's responses are held back until its watchers' permissions have been rechecked. */
  isHeld: boolean;
}

/**
 * Checks the permission to watch: when a watcher is created, and again after a change that concerns its user. Between
 * such a change and the new check, the watcher's stream sends nothing, because events from after the change may already
 * be queued. Other streams, and writes, do not wait.
 *
 * - A watcher without permission is suspended. It resumes without a gap if the permission comes back in time, and is
 *   cancelled otherwise.
 * - A stream whose credentials are out of date is ended, so that its client presents new ones. That is the case after a
 *   password change, and when authentication is enabled.
 */
export class WatchRights {
  readonly #parts: WatchRightsParts;
  readonly #streams = new Map<WatchStream, Open>();
  /** The revision of users and roles, negated while authentication is disabled. */
  #seen = 0;
  /** The ranges that guests could read at that auth revision. */
  #guestRanges: unknown;
  /** The streams whose creators have that user name, whether or not the user exists. Guests have the empty name. */
  readonly #byUser = new Map<string, Set<Open>>();
  /** The streams that wait for the background job to recheck their permissions or release their held responses. */
  readonly #queue = new Set<Open>();
  #hasJob = false;
  /** The timer for the suspension that ends first. */
  #expiry: { readonly atMs: number; readonly timer: Timer } | undefined;

  constructor(parts: WatchRightsParts) {
    this.#parts = parts;
  }

  open(stream: WatchStream, watch: GuardedWatch): void {
    this.#streams.set(stream, {
      stream,
      watch,
      creators: new Map(),
      names: new Set(),
      usesPassword: false,
      hasConfinedUser: false,
      isDue: false,
      hasSuspended: false,
      review: undefined,
      isHeld: false,
    });
  }

  close(stream: WatchStream): void {
    const open = this.#streams.get(stream);
    if (open === undefined) return;
    this.#streams.delete(stream);
    this.#queue.delete(open);
    for (const username of open.names) {
      const others = this.#byUser.get(username)!;
      if (others.delete(open) && others.size === 0) this.#byUser.delete(username);
    }
    if (this.#streams.size > 0) return;
    this.#expiry?.timer.cancel();
    this.#expiry = undefined;
  }

  /** Returns an error if the caller may not create this watcher. It also records the user for later reviews. */
  check(stream: WatchStream, caller: Caller, { key, rangeEnd }: WatchCreateRequest): AuthError | undefined {
    const { auth } = this.#parts.replica.keyspace;
    if (!isRestricted(auth, caller)) return undefined;
    const denied = (user: Requester) => auth.checkRead(user, key.length === 0 ? SMALLEST_KEY : key, rangeEnd);
    const requester = caller.identify((user) => denied(user) === undefined);
    if (typeof requester === "string") return requester;
    const open = this.#streams.get(stream)!;
    const { usernames = [requester.username] } = caller;
    open.creators.set(usernames[0], { requester, usernames });
    for (const name of usernames) {
      open.names.add(name);
      this.#byUser.set(name, (this.#byUser.get(name) ?? new Set<Open>()).add(open));
    }
    open.usesPassword ||= caller.proof === "simple token" || caller.proof === "jwt";
    open.hasConfinedUser ||= caller.isConfined === true && caller.refusal === undefined;
    return denied(requester);
  }

  /**
   * Returns true if the stream may send its queued responses. Returns false while its watchers' permissions are being
   * reviewed; `WatchOwner.drain` is then called when the review is done.
   */
  authorizeOrHold(stream: WatchStream): boolean {
    if (!this.#hasJob) return true;
    const open = this.#streams.get(stream);
    if (open === undefined || this.#step(open)) return true;
    open.isHeld = true;
    return false;
  }

  /** Schedules reviews after users or roles may have changed, or authentication was enabled or disabled. */
  onChanged(): void {
    const { replica: { keyspace: { auth } }, access: { keepsWatches, guestRole } } = this.#parts;
    const changes = auth.takeChanges();
    const seen = auth.isEnabled ? auth.revision : -auth.revision;
    if (keepsWatches === true && guestRole === undefined || seen === this.#seen) return;
    this.#seen = seen;
    const guestRanges = auth.guestRanges(guestRole);
    if (guestRanges !== this.#guestRanges) this.#byUser.get("")?.forEach((open) => this.#schedule(open));
    this.#guestRanges = guestRanges;
    if (changes === "all") return this.#streams.forEach((open) => this.#schedule(open));
    for (const [username, change] of changes) {
      for (const open of this.#byUser.get(username) ?? []) {
        if (change === "loss" || open.hasSuspended) this.#schedule(open);
      }
    }
  }

  /** Queues a stream for review. A review that is in progress starts over. */
  #schedule(open: Open): void {
    open.isDue = true;
    open.review = undefined;
    this.#queue.add(open);
    if (this.#hasJob) return;
    this.#hasJob = true;
    this.#parts.runJob({ step: () => this.#stepNext() });
  }

  /** Streams take turns, so one with many watchers delays no other. */
  #stepNext(): JobState {
    const open = this.#queue.values().next().value;
    this.#hasJob = open !== undefined;
    if (open === undefined) return "done";
    this.#queue.delete(open);
    if (!this.#step(open)) this.#queue.add(open);
    else if (open.isHeld) {
      open.isHeld = false;
      open.watch.owner.drain();
    }
    return "running";
  }

  /** Reviews some of a stream's watchers. True: all of them are done. */
  #step(open: Open): boolean {
    if (!open.isDue) return true;
    const review = open.review ??= this.#beginReview(open);
    if (review.steps.next().done !== true) return false;
    open.review = undefined;
    open.isDue = false;
    // End the stream for a new login only if no watcher lacks permission. The client would recreate such a watcher, and
    // have it refused permanently.
    if (review.isStale && !review.isDenied) open.watch.reauthenticate();
    return true;
  }

  #beginReview(open: Open): Review {
    open.hasSuspended = false;
    const nowMs = this.#parts.clock.monotonicMs();
    const judge = (key: Uint8Array, rangeEnd: Uint8Array, suspendedMs: number): Verdict => {
      const access = this.#accessOf(open, key, rangeEnd);
      if (access === "allowed") return "allow";
      if (access === "stale") review.isStale = true;
      else if (suspendedMs >= WATCH_SUSPENSION_MS) {
        const denied = guestOf(open) !== undefined && open.creators.size === 1 ? "user_empty" : "permission_denied";
        return { cancelReason: open.watch.denialText(denied, key, rangeEnd) };
      } else {
        review.isDenied = true;
        this.#reviewAt(nowMs - suspendedMs + WATCH_SUSPENSION_MS);
      }
      open.hasSuspended = true;
      return "suspend";
    };
    const review: Review = { steps: open.stream.review(judge, nowMs), isStale: false, isDenied: false };
    return review;
  }

  #reviewAt(atMs: number): void {
    if (this.#expiry !== undefined && this.#expiry.atMs <= atMs) return;
    const { clock } = this.#parts;
    this.#expiry?.timer.cancel();
    const timer = clock.after(Math.max(1, Math.ceil(atMs - clock.monotonicMs())), () => {
      this.#expiry = undefined;
      for (const open of this.#streams.values()) if (open.hasSuspended) this.#schedule(open);
    });
    this.#expiry = { atMs, timer };
  }

  /** Checks one watcher's range. The end of a token is left to `OpenCredentials`. */
  #accessOf(open: Open, key: Uint8Array, rangeEnd: Uint8Array): "allowed" | "stale" | "denied" {
    const { auth } = this.#parts.replica.keyspace;
    const { creators, usesPassword } = open;
    const guest = guestOf(open);
    if (!auth.isEnabled && open.hasConfinedUser) return "stale";
    if (!auth.isEnabled && !guest?.isConfined) return "allowed";
    // `keepsWatches` applies only to users, as in etcd. A guest always loses a key that is no longer public.
    if (guest === undefined ? this.#parts.access.keepsWatches : auth.checkRead(guest, key, rangeEnd) === undefined) {
      return "allowed";
    }
    let isAnonymous = guest === undefined;
    const mayRead = (username: string): boolean =>
      auth.checkRead({ username, authRevision: auth.revision }, key, rangeEnd) === undefined;
    for (const { requester: { username, authRevision }, usernames } of creators.values()) {
      if (authRevision === 0) continue;
      isAnonymous = false;
      if (!usersNamed(auth, usernames).some(mayRead)) continue;
      return usesPassword && !auth.hasKeptPassword(username, authRevision) ? "stale" : "allowed";
    }
    return isAnonymous ? "stale" : "denied";
  }
}

function guestOf({ creators }: Open): Requester | undefined {
  const nameless = creators.get("")?.requester;
  return nameless?.guestRole === undefined ? undefined : nameless;
}

const SMALLEST_KEY = new Uint8Array(1);
