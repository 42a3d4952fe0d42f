import { utf8 } from "../../base/bytes.ts";
import type { Crypto } from "../../io/crypto.ts";
import { type AuthStore, ROOT } from "../../state/auth/mod.ts";
import { FIRST_REVISION } from "../../state/mvcc/mod.ts";
import type { Read } from "../common/mod.ts";
import { AuthChanges, type ChangeAudit, type ChangedMember } from "./auth_changes.ts";
import type { Declarations } from "./declarations.ts";
import { isWithinRole, type UndeclaredGrant, undeclaredGrants } from "./grants.ts";
import {
  byId,
  EMPTY_LEDGER,
  isRecorded,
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
import { prefixDoubts } from "./prefix_doubts.ts";
import { type ProvisioningReport, Reconciler } from "./reconciler.ts";
import { RecordRole } from "./record_role.ts";
import { ReplacedPasswords } from "./replaced_passwords.ts";
import { dormantPasswords, droppedGrants, type Identification, planRevocations } from "./revocations.ts";
import { type Copy, isEditOf, type Standing, standingOf } from "./standing.ts";
import { USERS_RECORD_ROLE, UsersRecord } from "./users_record.ts";

export interface ProvisionedMember extends ChangedMember {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly members: readonly { readonly id: bigint; readonly clientUrls: readonly string[] }[];
  readonly ledgerExchange: {
    serve(itemIds: () => Iterable<string> | undefined): void;
    ask(id: bigint): Promise<string[] | undefined>;
    isConnected(id: bigint): boolean;
  };
  readonly impairments: { has(code: "QUARANTINED"): boolean };
  linearizableRead(read: Read): void;
}

/** Where a server stores its `LocalLedger` in its data directory (frozen). */
export const LEDGER_PATH = "member/users-applied";

/** Where a server stores its `Copy` in its data directory (frozen). */
export const COPY_PATH = "member/users-copy";

export interface CopyStore {
  readonly last: Copy | undefined;
  save(copy: Copy): Promise<void>;
}

/** The ledger that 0.11.0 keeps on each member's disk. */
export interface LocalLedger {
  /** What 0.11.0 has recorded, until `save` replaces it. */
  readonly earlier: (Ledger & { readonly path: string }) | undefined;
  /** Stores what 0.11.0 needs if the member returns to it. */
  save(ledger: Ledger): Promise<void>;
}

export interface ProvisionerParts {
  readonly member: ProvisionedMember;
  readonly crypto: Crypto;
  readonly identification: Identification;
  /** Undefined without a users file. */
  readonly local: LocalLedger | undefined;
  readonly copies: CopyStore;
  /** The absolute path of the users file, or "" without one. */
  readonly path: string;
  /** Undefined without an audit log. */
  readonly audit: ChangeAudit | undefined;
}

/** What a pass would do with a member's declarations. */
export interface Plan {
  readonly declared: Declarations;
  readonly standing: Standing;
  /** The digest of the version that was current when `standing` was decided. */
  readonly basis: string | undefined;
  /** What the pass would revoke. */
  readonly dropped: readonly Item[];
}

/** How the users and roles differ from what the declarations seem to mean. */
export interface Review {
  /** The doubtful prefixes that are already granted. */
  readonly doubts: readonly string[];
  /** The doubtful prefixes that would be new, for which the declarations are refused. */
  readonly refusals: readonly string[];
  /** The undeclared grants that stay. Those in the ledger are about to be revoked. */
  readonly undeclared: readonly UndeclaredGrant[];
  readonly missing: readonly string[];
}

const NO_COPY: Copy = { digest: "", base: "", isEdit: false, isFollowed: false, path: "" };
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
  readonly #replaced: ReplacedPasswords;
  readonly #digests = new WeakMap<Items, string>();
  /** The items of this member's copy, once a pass has begun with it. */
  #items: Items | undefined;
  /** The declarations whose passwords need not be set again. Another member may since have set newer ones. */
  #checked: Declarations | undefined;
  /** Throws once the running pass must propose nothing more. */
  #checkPass: (() => void) | undefined;

  constructor(parts: ProvisionerParts) {
    this.#parts = parts;
    const checkPass = (): void => this.#checkPass?.();
    this.#changes = new AuthChanges(parts.member, checkPass, parts.audit);
    // The record gives no user access, so its entries stay out of the audit log.
    const role = new RecordRole(USERS_RECORD_ROLE, new AuthChanges(parts.member, checkPass));
    this.#record = new UsersRecord(role);
    this.#replaced = new ReplacedPasswords(role, this.#changes);
    this.#reconciler = new Reconciler(this.#changes, parts.identification);
    parts.member.ledgerExchange.serve(() => this.#reportedItems?.keys());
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

  /** Whether this member has never compared a copy with the cluster's record, as after a restore or a join. */
  get isNewToRecord(): boolean {
    return this.#lastCopy === undefined && this.#record.current !== undefined;
  }

  /** Whether the data is another cluster's, and no file has applied to it since. `recover` keeps the member's copy. */
  get isRestored(): boolean {
    const { clusterId } = this.#record;
    return clusterId !== undefined && clusterId !== this.#parts.member.clusterId && !this.#lastCopy?.isFollowed;
  }

  /** Whether the file is at another path than this member's last one, or than the cluster's if the member is new. */
  get isAtOtherPath(): boolean {
    const known = this.#lastCopy ?? this.#record.current;
    return known !== undefined && known.path !== this.#parts.path;
  }

  /** Throws if the declarations would grant a doubtful prefix. To apply only the rest could lock users out. */
  checkPrefixes(declared: Declarations): void {
    const doubt = prefixDoubts(this.#auth, this.#ledger, declared).find(({ isNew }) => isNew);
    if (doubt === undefined) return;
    throw new Error(
      `nothing of the users file is applied, because ${doubt.text}. ` +
        "Correct the prefix, or write it with key and range-end if it is meant",
    );
  }

  review(declared: Declarations): Review {
    const ledger = this.#ledger;
    const doubts = prefixDoubts(this.#auth, ledger, declared);
    return {
      doubts: doubts.filter(({ isNew }) => !isNew).map(({ text }) => text),
      refusals: doubts.filter(({ isNew }) => isNew).map(({ text }) => text),
      undeclared: undeclaredGrants(this.#auth, declared).filter(({ grant }) => !isRecorded(ledger, grant)),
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
    const plan = declared && await this.prepare(declared);
    if (plan?.dropped.length === 0) changes.push(...(await this.apply(plan)).changes);
    if (!this.wasEverEnabled && await this.#changes.enable()) changes.push("enabled authentication");
    return changes;
  }

  /** Grants the declarations as an administrator would by hand. It revokes nothing, and leaves the record alone. */
  async grantUnrecorded(declared: Declarations): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    const revocations = planRevocations(this.#auth, EMPTY_LEDGER, declared);
    await this.#reconciler.run(declared, {
      ...report,
      revocations,
      failed: [],
      resetsPasswords: true,
      replaced: undefined,
      isDue: () => true,
    });
    return report;
  }

  /** Learns what has been applied so far, and what `apply` would do. Call it directly before `apply`. */
  async prepare(declared: Declarations): Promise<Plan> {
    await this.#catchUp();
    if (this.#record.current === undefined && this.#parts.local?.earlier === undefined && !this.isClusterNew) {
      await this.#inherit();
    }
    this.checkPrefixes(declared);
    const { versions } = this.#record;
    const digest = this.#digestOf(itemsOf(declared));
    const candidate = {
      digest,
      addsAccess: this.#addsAccess(declared),
      last: this.#lastCopy,
      isRestored: this.isRestored,
    };
    const standing = await standingOf(candidate, versions, () => this.#askForDigests());
    return { declared, standing, basis: versions.at(-1)?.digest, dropped: droppedGrants(this.#ledger, declared) };
  }

  /**
   * Applies what the declarations add to the ledger, and revokes what they drop from it, if they are followed. It
   * proposes nothing more once `outdated` is aborted: the first pass may take minutes, in which an administrator may
   * remove a user from the declarations and delete it.
   */
  async apply(plan: Plan, outdated?: AbortSignal): Promise<ProvisioningReport> {
    const report: ProvisioningReport = { changes: [], problems: [] };
    const { declared, standing, basis } = plan;
    const { local, path } = this.#parts;
    const digest = this.#digestOf(itemsOf(declared));
    try {
      outdated?.throwIfAborted();
      this.#items = itemsOf(declared);
      if (standing === "followed") {
        await this.#takeOver();
        if (![basis, digest].includes(this.#record.current?.digest)) throw SUPERSEDED;
        await this.#saveCopy(digest, standing);
        if (this.#record.current?.digest !== digest) {
          this.#checked = undefined;
          await this.#record.addVersion(digest, path);
        }
        this.#checkPass = () => {
          outdated?.throwIfAborted();
          if (this.#record.current?.digest !== digest) throw SUPERSEDED;
        };
        await this.#run(declared, report);
      } else {
        await this.#saveCopy(digest, standing);
        if (local?.earlier === undefined) await local?.save(ledgerAfter(EMPTY_LEDGER, declared, []));
      }
      this.#checked = declared;
      return report;
    } catch (error) {
      if (error !== outdated?.reason && error !== SUPERSEDED) throw error;
      return { ...report, problems: [] };
    } finally {
      this.#checkPass = undefined;
    }
  }

  /** Records that this member runs without a users file, so that its next file does not count as the usual one. */
  async withdraw(): Promise<void> {
    const { copies } = this.#parts;
    if (this.#record.current !== undefined) await copies.save({ ...NO_COPY, ...copies.last, path: "" });
  }

  async #run(declared: Declarations, report: ProvisioningReport): Promise<void> {
    const { identification, local } = this.#parts;
    const earlier = this.#record.ledger;
    const people = declared.users.flatMap(({ name: user }): Item | [] =>
      identification.isPerson(user) && this.#auth.user(user) === undefined ? { kind: "user", user } : []
    );
    const ledger = ledgerBefore(
      { ...earlier, created: byId([...earlier.created.values(), ...people]) },
      declared,
    );
    await this.#record.save(ledger);
    const failed: Item[] = dormantPasswords(this.#auth, ledger, declared);
    const revocations = planRevocations(this.#auth, ledger, declared);
    const isDue = (item: Item): boolean => !ledger.applied.has(itemId(item));
    const resetsPasswords = this.#checked !== declared;
    const replaced = this.#replaced;
    await this.#reconciler.run(declared, { ...report, revocations, failed, resetsPasswords, replaced, isDue });
    await replaced.forgetDeletedUsers();
    const settled = ledgerAfter(ledger, declared, failed);
    await this.#record.save(settled);
    await this.#record.saveClusterId(this.#parts.member.clusterId);
    await local?.save(settled);
  }

  #addsAccess(declared: Declarations): boolean {
    const { applied } = this.#ledger;
    const isNarrower = (item: Item): boolean => item.kind === "permission" && isWithinRole(this.#auth, item.role, item);
    return [...itemsOf(declared)].some(([id, item]) => !applied.has(id) && !isNarrower(item));
  }

  /** Moves what 0.11.0 has recorded into the cluster's record. */
  async #takeOver(): Promise<void> {
    const ledger = this.#ledger;
    if (ledger === this.#record.ledger) return;
    await this.#record.save(ledger);
    await this.#parts.copies.save(this.#lastCopy!);
    await this.#parts.local?.save(ledger);
  }

  /** Starts the cluster's record with what peers of 0.11.0 have applied, because their disks may never be upgraded. */
  async #inherit(): Promise<void> {
    const { members, ledgerExchange } = this.#parts.member;
    const connected = members.filter(({ id }) => ledgerExchange.isConnected(id));
    const lists = await Promise.all(connected.map(({ id }) => ledgerExchange.ask(id)));
    const applied = byId(itemsOfIds(lists.flatMap((ids) => ids ?? [])));
    // A peer may have started the record meanwhile.
    await this.#catchUp();
    if (this.#record.current !== undefined) return;
    if (applied.size > 0) {
      await this.#record.save({ ...EMPTY_LEDGER, applied });
      await this.#record.addVersion(this.#digestOf(applied), "");
    } else if (lists.includes(undefined)) {
      throw new Error("a peer has not yet reported what it has applied of its users file");
    }
  }

  /** The cluster's ledger, together with any of 0.11.0 that it has yet to take over. */
  get #ledger(): Ledger {
    const { ledger, current } = this.#record;
    const earlier = this.#parts.local?.earlier;
    if (earlier === undefined) return ledger;
    // A member that had the current version, and then returned to 0.11.0, knows of the edits that the record has missed.
    const isNewer = current !== undefined && this.#parts.copies.last?.digest === current.digest;
    if (isNewer) return { ...ledger, applied: earlier.applied, unsettled: earlier.unsettled };
    return ledgerOf((part) => new Map([...ledger[part], ...earlier[part]]));
  }

  get #lastCopy(): Copy | undefined {
    const { copies, local } = this.#parts;
    const earlier = local?.earlier;
    return copies.last ?? (earlier && { ...NO_COPY, digest: this.#digestOf(earlier.applied), path: earlier.path });
  }

  async #saveCopy(digest: string, standing: Standing): Promise<void> {
    const { copies, path } = this.#parts;
    const last = this.#lastCopy;
    const arrival = { base: this.#record.current?.id ?? "", isEdit: isEditOf(last, digest) };
    const { base, isEdit } = last?.digest === digest ? last : arrival;
    await copies.save({ digest, base, isEdit, isFollowed: standing === "followed", path });
  }

  /** What peers are told that this member has, or undefined while it does not know. */
  get #reportedItems(): Items | undefined {
    const { local } = this.#parts;
    const hasCopy = local !== undefined && this.#record.current !== undefined;
    return hasCopy ? this.#items : (local?.earlier ?? EMPTY_LEDGER).applied;
  }

  async #askForDigests(): Promise<(string | undefined)[]> {
    const { id: ownId, members, ledgerExchange } = this.#parts.member;
    // A member publishes its client URLs when it first starts, also after a restore. Until then, it has no copy.
    const peers = members.filter(({ id, clientUrls }) => id !== ownId && clientUrls.length > 0);
    const lists = await Promise.all(peers.map(({ id }) => ledgerExchange.ask(id)));
    return lists.filter((ids) => ids?.length !== 0).map((ids) => ids && this.#digestOfIds(ids));
  }

  /** Identifies a version by its items (frozen). Comments, order and the values of passwords do not count. */
  #digestOf(items: Items): string {
    if (!this.#digests.has(items)) this.#digests.set(items, this.#digestOfIds([...items.keys()]));
    return this.#digests.get(items)!;
  }

  #digestOfIds(ids: readonly string[]): string {
    return this.#parts.crypto.sha256(utf8(ids.toSorted().join("\n"))).toHex();
  }

  get #auth(): AuthStore {
    return this.#changes.auth;
  }

  async #catchUp(): Promise<void> {
    const { member } = this.#parts;
    if (member.impairments.has("QUARANTINED")) throw new Error("this member is in quarantine");
    const error = await new Promise((resolve) => member.linearizableRead(resolve));
    if (error !== undefined) throw new Error(String(error));
  }
}
