/**
 * Which acknowledged writes the cluster still owes. Each write puts a key of its own that is never deleted, and whose
 * name, its token, can be found in the bytes of any WAL, database or backup. So the ledger knows which disks hold a
 * write without asking the product. A write stops being owed only when an event or an operator destroys its last copy.
 */

import { folderOf, isManifestName } from "../../../src/backup/names.ts";
import { latin1 } from "../../../src/base/bytes.ts";
import type { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { DATA_DIRECTORY } from "./machine.ts";

export const LEDGER_PREFIX = "/ledger/";
/** Writes to the staging copy have tokens too, which begin with this. */
export const STAGING_MARK = "S";
const TOKEN = /\/ledger\/([PS]\d{5})/g;

/** A member's WAL shows an entry as committed only in a later record. Until then Raft may replace it on that disk. */
const COMMIT_KNOWN_MS = 1000;
/** A base may be newer than the archived log, whose end a restore takes. */
const ARCHIVED_MS = 2500;

export interface Write {
  readonly token: string;
  readonly sentMs: number;
  acknowledged?: { readonly ms: number; readonly revision: number };
  /** "backup": no disk has it any more. */
  debt: "owed" | "backup" | "forgiven";
}

export class Ledger {
  readonly #writes = new Map<string, Write>();
  /** The tokens on disks that were destroyed since the last `settle`. */
  readonly #lost = new Set<string>();

  get count(): number {
    return this.#writes.size;
  }

  /** In the order in which they were sent. */
  get owed(): Write[] {
    return [...this.#writes.values()].filter(({ acknowledged, debt }) => acknowledged && debt !== "forgiven");
  }

  begin(sentMs: number): Write {
    const write: Write = { token: `P${String(this.#writes.size).padStart(5, "0")}`, sentMs, debt: "owed" };
    this.#writes.set(write.token, write);
    return write;
  }

  acknowledgedAmong(tokens: ReadonlySet<string>): string[] {
    return [...tokens].filter((token) => this.#writes.get(token)?.acknowledged !== undefined);
  }

  /** The writes that a restore of a backup with these tokens must have. */
  archivedAmong(backup: ReadonlySet<string>): Write[] {
    return this.#committedAmong(backup, ARCHIVED_MS);
  }

  /** They stay owed while a quorum has kept its disks. */
  noteDestroyed(tokens: ReadonlySet<string>): void {
    for (const token of tokens) this.#lost.add(token);
  }

  /** Forgives the writes of destroyed disks, unless the bytes of the remaining `disks` or the `backup` show them as committed. */
  forgiveDestroyed(disks: readonly ReadonlySet<string>[], backup: ReadonlySet<string>): void {
    const onDisks = new Set(disks.flatMap((tokens) => this.#committedAmong(tokens, COMMIT_KNOWN_MS)));
    const inBackup = new Set(this.archivedAmong(backup));
    for (const write of this.#writes.values()) {
      if (write.debt === "forgiven" || !this.#lost.has(write.token) || onDisks.has(write)) continue;
      write.debt = inBackup.has(write) ? "backup" : "forgiven";
    }
    this.#lost.clear();
  }

  forgiveBackup(): void {
    for (const write of this.#writes.values()) if (write.debt === "backup") write.debt = "forgiven";
  }

  isForgiven(token: string): boolean {
    return this.#writes.get(token)?.debt === "forgiven";
  }

  /** `served` was read at `askedMs`, and is owed from now on. Returns the writes that it should have had. */
  settle(served: ReadonlySet<string>, askedMs: number): Write[] {
    const missing = this.owed.filter(({ token, acknowledged }) => acknowledged!.ms < askedMs && !served.has(token));
    for (const write of this.#writes.values()) if (served.has(write.token)) write.debt = "owed";
    this.#lost.clear();
    return missing;
  }

  #committedAmong(tokens: ReadonlySet<string>, delayMs: number): Write[] {
    const writes = [...tokens].flatMap((token) => this.#writes.get(token) ?? []);
    const newestMs = Math.max(...writes.map(({ sentMs }) => sentMs));
    return writes.filter(({ acknowledged }) => acknowledged && acknowledged.ms + delayMs < newestMs);
  }
}

export function tokensIn(files: Iterable<Uint8Array>): Set<string> {
  const tokens = new Set<string>();
  for (const bytes of files) for (const [, token] of latin1(bytes).matchAll(TOKEN)) tokens.add(token);
  return tokens;
}

/** Those of the backup. The pieces of a base count once its manifest is stored. */
export function tokensInBackup(objects: ReadonlyMap<string, Uint8Array>): Set<string> {
  const complete = new Set([...objects.keys()].filter(isManifestName).map(folderOf));
  const counts = (url: string): boolean => !url.includes("/base/") || complete.has(folderOf(url));
  return tokensIn([...objects].flatMap(([url, bytes]) => counts(url) ? [bytes] : []));
}

/** Those of the member's own data, and not of what it has set aside. */
export function tokensOn(volume: SimulatedDisk): Set<string> {
  const prefix = `${DATA_DIRECTORY.slice(1)}/member/`;
  return tokensIn([...volume.contents()].flatMap(([path, bytes]) => path.startsWith(prefix) ? [bytes] : []));
}
