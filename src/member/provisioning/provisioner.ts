import { utf8 } from "../../base/bytes.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Crypto } from "../../io/crypto.ts";
import { type AuthStore, ROOT } from "../../state/auth/mod.ts";
import { FIRST_REVISION } from "../../state/mvcc/mod.ts";
import type { Read } from "../common/mod.ts";
import { AuthChanges, type ChangedMember } from "./auth_changes.ts";
import type { Declarations } from "./declarations.ts";
import { type UndeclaredGrant, undeclaredGrants } from "./grants.ts";
import {
  byId,
  EMPTY_LEDGER,
  type Item,
  itemId,
  type Items,
  itemsOf,
  itemsOfIds,
  type Ledger,
  ledgerAfter,
  ledgerBefore,
  ledgerOf,
} from "./ledger.ts";
import { missingItems } from "./missing_items.ts";
import { holdBack, prefixDoubts } from "./prefix_doubts.ts";
import { type ProvisioningReport, Reconciler } from "./reconciler.ts";
import { RecordRole } from "./record_role.ts";
import { dormantPasswords, droppedGrants, type Identification, planRevocations } from "./revocations.ts";
import { type Peer, USERS_RECORD_ROLE, UsersRecord } from "./users_record.ts";

export interface ProvisionedMember extends ChangedMember {
  readonly id: bigint;
  readonly members: readonly { readonly id: bigint }[];
  readonly ledgerExchange: {
    serve(appliedIds: () => Iterable<string>): void;
    collect(memberIds: readonly bigint[]): Promise<ReadonlySet<string> | undefined>;
    isConnected(id: bigint): boolean;
  };
  readonly impairments: { has(code: "QUARANTINED"): boolean };
  linearizableRead(read: Read): void;
}

/** Where a server stores its `LocalLedger` in its data directory (frozen). */
export const LEDGER_PATH = "member/users-applied";

/** The ledger that 0.11.0 keeps on each member's disk. */
export interface LocalLedger {
  /** What 0.11.0 has recorded, until `save` replaces it. */
  readonly earlier: Ledger | undefined;
  /** Stores what 0.11.0 needs if the member returns to it. */
  save(ledger: Ledger): Promise<void>;
}

export interface ProvisionerParts {
  readonly member: ProvisionedMember;
  readonly crypto: Crypto;
  readonly identification: Identification;
  /** Undefined without a users file. */
  readonly local: LocalLedger | undefined;
}

/** How the users and roles differ from what the declarations seem to mean. */
export interface Review {
  readonly doubts: readonly string[];
  /** The undeclared grants that stay. Those in the ledger are about to be revoked. */
  readonly undeclared: readonly UndeclaredGrant[];
  readonly missing: readonly string[];
}

/** The digest that stands for a member without a users file (frozen). */
const NO_FILE = "0";
const SUPERSEDED = new Error("the cluster has begun to follow another version");

/**
 * Applies declared users and roles, and keeps the cluster's record of them. Methods reject if the cluster does not
 * respond, and can be called again. Calls must not overlap.
 */
export class Provisioner {
  readonly #parts: ProvisionerParts;
  readonly #changes: AuthChanges;
  readonly #reconciler: Reconciler;
  readonly #record: UsersRecord;
  readonly #digests = new WeakMap<Items, string>();
  /** What the peers have applied, while the cluster has no record and this member no local ledger. */
  #inherited: Ledger | undefined;
  /** Throws once the running pass must propose nothing more. */
  #checkPass: (() => void) | undefined;

  constructor(parts: ProvisionerParts) {
    this.#parts = parts;
    this.#changes = new AuthChanges(parts.member, () => this.#checkPass?.());
    this.#reconciler = new Reconciler(this.#changes, parts.identification);
    this.#record = new UsersRecord(new RecordRole(USERS_RECORD_ROLE, this.#changes));
    parts.member.ledgerExchange.serve(() => this.#ledger.applied.keys());
  }

  get wasEverEnabled(): boolean {
    return this.#auth.wasEverEnabled;
  }

  /** The cluster has never held a key, and authentication has never been enabled. */
  get isClusterNew(): boolean {
    return this.#parts.member.keyspace.store.revision === FIRST_REVISION && !this.wasEverEnabled;
  }

  /** A number that grows with each change of a user or a role. */
  get authRevision(): number {
    return this.#auth.revision;
  }

  /** This is the same object until the cluster's record changes. */
  get recorded(): object {
    return this.#record.ledger;
  }

  /** Whether the cluster follows another member's version instead of these declarations. */
  isBehind(declared: Declarations): boolean {
    const earlier = this.#parts.local?.earlier;
    const own = this.#record.copyOf(this.#id) ?? (earlier && this.#digestOf(earlier.applied));
    return !this.#record.follows(this.#digestOf(itemsOf(declared)), own, this.#peers);
  }

  review(declared: Declarations): Review {
    const ledger = this.#ledger;
    const isRecorded = (item: Item): boolean => ledger.applied.has(itemId(item)) || ledger.unsettled.has(itemId(item));
    return {
      doubts: prefixDoubts(this.#auth, ledger, declared).map(({ text }) => text),
      undeclared: undeclaredGrants(this.#auth, declared).filter(({ grant }) => !isRecorded(grant)),
      missing: missingItems(this.#auth, ledger, declared),
    };
  }

  /** Creates root, applies the users file, and enables authentication last. Does nothing if it was ever enabled. */
  async enableOnce(declared: Declarations | undefined, rootPassword: string | undefined): Promise<string[]> {
    await this.#catchUp();
    if (this.wasEverEnabled) return [];
    const password = declared?.users.find(({ name }) => name === ROOT)?.password ?? rootPassword;
    const root = { roles: [{ name: ROOT, permissions: [] }], users: [{ name: ROOT, password, roles: [ROOT] }] };
    const { changes } = await this.grantUnrecorded(root);
    // Revocations are left to a later pass, which first waits for a file that may be half-saved.
    if (declared !== undefined && (await this.prepare(declared)).length === 0) {
      changes.push(...(await this.apply(declared)).changes);
    }
    if (!this.wasEverEnabled && await this.#changes.enable()) changes.push("enabled authentication");
    return changes;
  }

  /** Grants the declarations as an administrator would by hand. It revokes nothing, and leaves the record alone. */
  async grantUnrecorded(declared: Declarations): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    const revocations = planRevocations(this.#auth, EMPTY_LEDGER, declared);
    await this.#reconciler.run(declared, { ...report, revocations, failed: [], isDue: () => true });
    return report;
  }

  /** Learns what has been applied so far, and returns what `apply` would revoke. Call it directly before `apply`. */
  async prepare(declared: Declarations): Promise<Item[]> {
    const { member, local } = this.#parts;
    await this.#catchUp();
    this.#inherited = undefined;
    if (this.#record.current === undefined && local?.earlier === undefined && !this.isClusterNew) {
      const ids = await member.ledgerExchange.collect(member.members.map(({ id }) => id));
      if (ids === undefined) throw new Error("a peer has not yet reported what it has applied of its users file");
      // The peers may have applied some of these items only just now.
      await this.#catchUp();
      if (this.#record.current === undefined) this.#inherited = { ...EMPTY_LEDGER, applied: byId(itemsOfIds(ids)) };
    }
    return droppedGrants(this.#ledger, declared);
  }

  /**
   * Applies what the declarations add to the ledger, and revokes what they drop from it, unless they are behind. It
   * proposes nothing more once `outdated` is aborted: the first pass may take minutes, in which an administrator may
   * remove a user from the declarations and delete it.
   */
  async apply(declared: Declarations, outdated?: AbortSignal): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    const { local } = this.#parts;
    const digest = this.#digestOf(itemsOf(declared));
    try {
      outdated?.throwIfAborted();
      if (this.isBehind(declared)) {
        await this.#recordCopy(digest);
        if (local?.earlier === undefined) await local?.save(ledgerAfter(EMPTY_LEDGER, declared, []));
        return report;
      }
      await this.#takeOver();
      if (this.#record.current === digest) await this.#recordCopy(digest);
      else await this.#record.addCopy(this.#id, digest, "applied", this.#peers);
      this.#checkPass = () => {
        outdated?.throwIfAborted();
        if (this.#record.current !== digest) throw SUPERSEDED;
      };
      await this.#run(declared, report);
      return report;
    } catch (error) {
      if (error !== outdated?.reason && error !== SUPERSEDED) throw error;
      return { ...report, problems: [] };
    } finally {
      this.#checkPass = undefined;
    }
  }

  /** Records that this member no longer has a users file, so that the cluster does not keep following its last one. */
  async withdraw(): Promise<void> {
    if (this.#record.copyOf(this.#id) !== undefined) await this.#recordCopy(NO_FILE);
  }

  async #run(all: Declarations, report: ProvisioningReport): Promise<void> {
    const { identification, local } = this.#parts;
    const earlier = this.#record.ledger;
    const [held, declared] = holdBack(this.#auth, earlier, all);
    if (held.size > 0) report.problems.push("a doubtful prefix is not granted");
    const people = declared.users.flatMap(({ name: user }): Item | [] =>
      identification.isPerson(user) && this.#auth.user(user) === undefined ? { kind: "user", user } : []
    );
    const ledger = ledgerBefore(
      { ...earlier, held, created: byId([...earlier.created.values(), ...people]) },
      declared,
    );
    await this.#record.save(ledger);
    const failed: Item[] = dormantPasswords(this.#auth, ledger, declared);
    const revocations = planRevocations(this.#auth, ledger, declared);
    const isDue = (item: Item): boolean => !ledger.applied.has(itemId(item));
    await this.#reconciler.run(declared, { ...report, revocations, failed, isDue });
    const settled = ledgerAfter(ledger, declared, failed);
    await this.#record.save(settled);
    await local?.save(settled);
  }

  /** Moves what 0.11.0 has recorded into the cluster's record. */
  async #takeOver(): Promise<void> {
    const ledger = this.#ledger;
    if (ledger === this.#record.ledger) return;
    await this.#record.save(ledger);
    this.#inherited = undefined;
    await this.#parts.local?.save(ledger);
  }

  /** The cluster's ledger, together with any of 0.11.0 that it has yet to take over. */
  get #ledger(): Ledger {
    const { ledger, current } = this.#record;
    const earlier = this.#parts.local?.earlier ?? this.#inherited;
    if (earlier === undefined) return ledger;
    // A member that had the current version, and then returned to 0.11.0, knows of the edits that the record has missed.
    const isNewer = current !== undefined && this.#record.copyOf(this.#id) === current;
    if (isNewer) return { ...ledger, applied: earlier.applied, unsettled: earlier.unsettled };
    return ledgerOf((part) => new Map([...ledger[part], ...earlier[part]]));
  }

  async #recordCopy(digest: string): Promise<void> {
    if (this.#record.copyOf(this.#id) !== digest) await this.#record.addCopy(this.#id, digest, "seen", this.#peers);
  }

  /** Identifies a version by its items (frozen). Comments, order and the values of passwords do not count. */
  #digestOf(items: Items): string {
    if (!this.#digests.has(items)) {
      const text = [...items.keys()].sort().join("\n");
      this.#digests.set(items, this.#parts.crypto.sha256(utf8(text)).toHex());
    }
    return this.#digests.get(items)!;
  }

  get #auth(): AuthStore {
    return this.#changes.auth;
  }

  get #id(): string {
    return idText(this.#parts.member.id);
  }

  get #peers(): Peer[] {
    const { id: ownId, members, ledgerExchange } = this.#parts.member;
    return members.flatMap(({ id }) =>
      id === ownId ? [] : { id: idText(id), isConnected: ledgerExchange.isConnected(id) }
    );
  }

  async #catchUp(): Promise<void> {
    const { member } = this.#parts;
    if (member.impairments.has("QUARANTINED")) throw new Error("this member is in quarantine");
    const error = await new Promise((resolve) => member.linearizableRead(resolve));
    if (error !== undefined) throw new Error(String(error));
  }
}
