/**
 * Prevents replication between members that started from different states.
 *
 * Members that were restored from different snapshots, or of which only some were restored, have identical Raft logs.
 * Raft would join them into one cluster whose members return different data, and a later snapshot from the leader would
 * overwrite the restored data. A disk left from an earlier restore or bootstrap with the same command line poses the
 * same risk. An initial member therefore describes its initial state (its origin) before it joins Raft, and exchanges
 * no Raft message with another initial member until that one has reported the same origin. Both must also be of the
 * same incarnation of the cluster, which random identifiers tell (membership/incarnation.ts). Members that are added
 * later refuse no peer.
 */
import { Repeats } from "../../base/repeats.ts";
import {
  idFromText,
  idText,
  type Incarnation,
  isFailoverLog,
  isIncarnation,
  isSameIncarnation,
  mergeIncarnations,
  sharedIndex,
} from "../../cluster/membership/mod.ts";
import type { IntegrityParts, OriginReport } from "./parts.ts";

/** The retry intervals for a peer that has not responded, and for a peer whose origin differs. */
const SILENT_RETRY_MS = 100;
const DIFFERENT_RETRY_MS = 1000;
/** A difference is logged again after this long. */
const LOG_INTERVAL_MS = 30_000;
const DIFFERENT_TEXT = "this member and a peer started from different data, so they do not replicate to each other " +
  "and neither is overwritten; restore the same snapshot on every member, or remove the member with the unwanted data " +
  "and add it again with an empty data directory";

export class FirstContact {
  readonly #parts: IntegrityParts;
  /** Initial members that have not been asked yet, or whose origin differs. */
  readonly #doubted = new Set<bigint>();
  /** Peers whose origin is being fetched because they have asked this member to do so. */
  readonly #inviting = new Set<bigint>();
  readonly #alarmed = new Set<bigint>();
  readonly #repeats = new Repeats(LOG_INTERVAL_MS);

  constructor(parts: IntegrityParts) {
    this.#parts = parts;
  }

  /**
   * Records the origin of a member that has not joined yet. Call it before peers are contacted. Rejects with DiskError.
   */
  async prepare(): Promise<void> {
    const { tasks, lineage, peerIds, hasJoined } = this.#parts;
    if (!hasJoined()) {
      const others = peerIds().map(idText);
      const origin = others.length === 0 ? "" : await this.#describeState();
      if (tasks.isStopped) return;
      await lineage.update(() => ({ origin, unverified: others, hasAgreed: false }));
    }
    for (const id of lineage.record.unverified.flatMap((text) => idFromText(text) ?? [])) this.#doubted.add(id);
  }

  start(): void {
    for (const id of [...this.#doubted]) this.#parts.tasks.run(() => this.#verify(id));
    if (!hasMarks(this.#parts.data.file.record.history)) this.#parts.tasks.run(() => this.#learnIncarnation());
  }

  /**
   * A member that was added later has drawn no mark, so it takes the incarnation of a peer whose log provably shares
   * entries with its own. Without the marks, every observer that moves to or from this member would have to read its
   * keys again. Without the ancestors, its archiver could not take over the backup that the cluster was restored from.
   * A peer without marks, as in a cluster that etcd founded, is asked only once.
   */
  async #learnIncarnation(): Promise<void> {
    const { tasks, ask, peerIds, hasJoined, membership, memberId, data, log } = this.#parts;
    // The member list is built from the log, so it names the current peers only once it names this member.
    while (!hasJoined() || membership.get(memberId) === undefined) await tasks.sleep(SILENT_RETRY_MS);
    const candidates = new Set(peerIds());
    while (candidates.size > 0) {
      for (const id of candidates) {
        const report = await ask.origin(id, false);
        if (tasks.isStopped || hasMarks(data.file.record.history)) return;
        if (report === "other_program" || (report && !hasMarks(report.history)) || !peerIds().includes(id)) {
          candidates.delete(id);
        } else if (report !== undefined && sharedIndex(data.standing().log.ranges, report.log.ranges) > 0) {
          await data.file.update(({ history }) => ({ history: mergeIncarnations(history, report.history) }))
            .catch((error) => log.warn("cannot record the cluster's history", { "error": (error as Error).message }));
          return;
        }
      }
      await tasks.sleep(DIFFERENT_RETRY_MS);
    }
  }

  /** Whether Raft messages may be exchanged with this peer. */
  admits(id: bigint): boolean {
    const { lineage: { record: { unverified } }, membership, memberId, hasJoined, data } = this.#parts;
    // A member restored as a cluster of one may have an ID that the old cluster still sends messages to.
    if (membership.get(id) === undefined && data.file.record.history.ancestors.length > 0) {
      const isAlone = membership.list().length === 1 && membership.get(memberId) !== undefined;
      if (isAlone && !data.standing().isChanging) return false;
    }
    if (unverified.length === 0) return true;
    if (unverified.includes(idText(id))) return false;
    // Before joining, refuse unknown peers while any initial member is in doubt. An unknown peer was added later, and
    // may have copied its data from an initial member whose origin differs.
    return hasJoined() || membership.get(id) !== undefined || this.#doubted.size === 0;
  }

  /**
   * Returns this member's origin. If `inviter` is set, this member also fetches that peer's origin. So it notices a
   * difference even if it has verified the peer before, and learns it from the peer's own address rather than from an
   * unauthenticated request.
   */
  report(inviter: bigint | undefined): OriginReport {
    const { lineage, membership, hasJoined, data } = this.#parts;
    if (inviter !== undefined && membership.get(inviter) !== undefined && !this.#inviting.has(inviter)) {
      this.#inviting.add(inviter);
      void this.#compare(inviter, false).finally(() => this.#inviting.delete(inviter));
    }
    const { history, log, revision } = data.standing();
    return { origin: lineage.record.origin, hasJoined: hasJoined(), history, log, revision };
  }

  /** Describes the initial state, except for what may differ between copies of it, such as remaining lease TTLs. */
  async #describeState(): Promise<string> {
    const { keyspace: { store, lessor, auth }, hash } = this.#parts;
    if (store.revision <= 1 && lessor.leaseCount === 0 && auth.revision <= 1) return "";
    const rows = await hash(store, "hashRows");
    if (rows === undefined) throw new Error("the restored state changed while it was being hashed");
    return `revision ${store.revision}, hash ${rows.hash}, compact revision ${Math.max(0, store.compactRevision)}, ` +
      `auth revision ${Math.max(1, auth.revision)}, ${lessor.leaseCount} leases`;
  }

  /**
   * Polls an initial member until it is accepted as having started from the same data as this member, or until it is
   * removed from the cluster.
   */
  async #verify(id: bigint): Promise<void> {
    const { tasks, lineage, membership } = this.#parts;
    while (lineage.record.unverified.includes(idText(id))) {
      const isDifferent = membership.isRemoved(id) ? await this.#accept(id) : await this.#compare(id, true);
      await tasks.sleep(isDifferent === true ? DIFFERENT_RETRY_MS : SILENT_RETRY_MS);
    }
  }

  /**
   * Asks a peer which data it started from, and records the result. Returns true if that differs from this member's
   * origin, and false if it matches or the peer reports none.
   */
  async #compare(id: bigint, invites: boolean): Promise<boolean> {
    const { tasks, ask, hasJoined, lineage, data } = this.#parts;
    const hadJoined = hasJoined();
    const report = await ask.origin(id, invites);
    if (tasks.isStopped) return false;
    // A peer that runs etcd reports no origin. It is accepted, and its hashes are compared later.
    // Incarnations are compared only once this member or the peer has joined the cluster. Until then, an operator may
    // still restore either of them again.
    const isAlike = ({ origin, history, hasJoined }: OriginReport): boolean =>
      origin === lineage.record.origin &&
      (!(hadJoined || hasJoined) || isSameIncarnation(history, data.file.record.history));
    if (report === undefined || report === "other_program" || isAlike(report)) {
      this.#doubted.delete(id);
      if (report !== undefined) await this.#accept(id, report === "other_program" ? undefined : report.history);
      return false;
    }
    this.#doubted.add(id);
    await this.#onDifferent(id, report);
    return true;
  }

  async #accept(id: bigint, theirs?: Incarnation): Promise<void> {
    const { lineage, log, data } = this.#parts;
    const mark = theirs?.marks[idText(id)];
    try {
      if (mark !== undefined) {
        await data.file.update(({ history }) => ({
          history: { ...history, marks: { ...history.marks, [idText(id)]: mark } },
        }));
      }
      await lineage.update(({ unverified }) => ({ unverified: unverified.filter((other) => other !== idText(id)) }));
    } catch (error) {
      log.warn("cannot record that a peer was verified; retrying", { "error": (error as Error).message });
    }
  }

  async #onDifferent(id: bigint, { origin, hasJoined: hasPeerJoined }: OriginReport): Promise<void> {
    const { nowMs, log, lineage, membership, hasJoined, raiseAlarm } = this.#parts;
    if (this.#repeats.isDue(idText(id), nowMs())) {
      log.error(DIFFERENT_TEXT, {
        "remote-peer-id": idText(id),
        "local-initial-state": lineage.record.origin || "empty",
        "remote-initial-state": origin || "empty",
        ...origin === lineage.record.origin && { "reason": "one of them is from an earlier restore or founding" },
      });
    }
    // Raise CORRUPT if the peer holds restored data that the running cluster lacks. The exception is a peer that has
    // served in this cluster before: it was restored over its own directory by mistake, which must not stop the others.
    const wasMember = hasPeerJoined || (membership.get(id)?.clientUrls.length ?? 0) > 0;
    if (!hasJoined() || origin === "" || wasMember || this.#alarmed.has(id)) return;
    this.#alarmed.add(id);
    if (!await raiseAlarm(id)) this.#alarmed.delete(id);
  }
}

function hasMarks({ marks }: Incarnation): boolean {
  return Object.keys(marks).length > 0;
}

/** Returns undefined unless parsed JSON is a report. */
export function asOriginReport(fields: Record<string, unknown> | undefined): OriginReport | undefined {
  const { origin, hasJoined, history, log, revision } = fields ?? {};
  if (typeof origin !== "string" || typeof hasJoined !== "boolean") return undefined;
  if (!isIncarnation(history) || !isFailoverLog(log) || typeof revision !== "number") return undefined;
  return { origin, hasJoined, history, log, revision };
}
