/**
 * `member/tokens`: pages (page.ts), each with the wall-clock time at which it was written. etcd ignores the file.
 *
 * The file is a cache. Appends are not synced, and a damaged page is skipped. What it lacks comes from the WAL or from
 * a peer, or else the client logs in again.
 */
import { assert } from "../../base/assert.ts";
import type { Incarnation } from "../../cluster/membership/mod.ts";
import { readSmallFile, writeAtomically } from "../../io/atomic_file.ts";
import { DiskError, type File } from "../../io/disk.ts";
import type { Common } from "../common/mod.ts";
import { decodePage, encodePage, LINE_FEED } from "./page.ts";
import type { TokenTable } from "./table.ts";

/** The file is rewritten when it has grown to twice its size at the last rewrite, and by this much more. */
const SLACK_SIZE = 256 * 1024;

export interface TokenFileParts extends Pick<Common, "options" | "clock" | "log" | "keyspace"> {
  readonly table: TokenTable;
  readonly history: () => Incarnation;
}

/** Saves and loads the token table. Disk errors are only logged, except in `remove`, which rejects. */
export class TokenFile {
  readonly #parts: TokenFileParts;
  readonly #path: string;
  /** The file has all changes of the token table up to this position (see `TokenTable.read`). */
  #position = 0;
  #size = 0;
  /**
   * The token file's size and the value of `#revocations` when the file was last rewritten in full. Undefined if the
   * next write must be a rewrite, as after a start or a failure, when the end of the file is not known.
   */
  #rewritten: { readonly size: number; readonly revocations: string } | undefined;
  #writing: Promise<void> | undefined;
  #isFailing = false;

  constructor(parts: TokenFileParts) {
    this.#parts = parts;
    this.#path = `${parts.options.dataDirectory}/member/tokens`;
  }

  load(): Promise<void> {
    const { options: { disk }, clock, table, history } = this.#parts;
    return this.#attempt(async () => {
      const bytes = await readSmallFile(disk, this.#path);
      if (bytes === undefined) return;
      for (let start = 0, end; (end = bytes.indexOf(LINE_FEED, start) + 1) > 0; start = end) {
        const page = decodePage(history(), bytes.subarray(start, end), ["wallMs"]);
        if (page !== undefined) table.merge(page, clock.monotonicMs() - table.ageOf(page.wallMs));
      }
    });
  }

  /** Removes the file durably. Rejects with DiskError. */
  async remove(): Promise<void> {
    const { disk, dataDirectory } = this.#parts.options;
    while (this.#writing !== undefined) await this.#writing;
    this.#rewritten = undefined;
    if (await disk.stat(this.#path) === undefined) return;
    await disk.remove(this.#path);
    await disk.syncDirectory(`${dataDirectory}/member`);
  }

  /** Begins to write the table's changes, unless a write is in progress. */
  saveChanges(): void {
    if (this.#writing !== undefined || this.#position === this.#parts.table.endPosition) return;
    this.#begin();
  }

  /**
   * Brings the token file up to date. Call it before a database checkpoint, because a restart does not replay the
   * entries that the database holds. It would miss the logins among them, and could not tell whether the logouts and
   * user changes among them have ended a token.
   */
  async saveAll(): Promise<void> {
    const { table } = this.#parts;
    while (this.#writing !== undefined) await this.#writing;
    if (table.count === 0) return;
    if (this.#rewritten?.revocations !== this.#revocations) this.#rewritten = undefined;
    else if (this.#position === table.endPosition) return;
    this.#begin();
    await this.#writing;
  }

  /** A value that changes with every entry that may end a token. */
  get #revocations(): string {
    const { revision, logoutIndex } = this.#parts.keyspace.auth;
    return `${revision} ${logoutIndex}`;
  }

  #begin(): void {
    assert(this.#writing === undefined, "the token file has one writer at a time");
    const canAppend = this.#rewritten !== undefined && this.#size < 2 * this.#rewritten.size + SLACK_SIZE;
    this.#writing = this.#attempt(() => canAppend ? this.#append() : this.#rewrite())
      .finally(() => this.#writing = undefined);
  }

  async #append(): Promise<void> {
    const file = await this.#parts.options.disk.open(this.#path, { write: true });
    await this.#writePages(file).finally(() => file.close());
  }

  async #rewrite(): Promise<void> {
    const { disk } = this.#parts.options;
    const revocations = this.#revocations;
    this.#position = this.#size = 0;
    await writeAtomically(disk, this.#path, `${this.#path}.tmp`, async (file) => {
      await this.#writePages(file);
      await file.syncData();
    });
    this.#rewritten = { size: this.#size, revocations };
  }

  async #writePages(file: File): Promise<void> {
    const { clock, table, history } = this.#parts;
    for (;;) {
      const { next, hasMore, ...rows } = table.read(this.#position);
      const line = encodePage<"wallMs">(history(), { wallMs: clock.wallMs(), ...rows });
      await file.write(line, this.#size);
      this.#size += line.length;
      this.#position = next;
      if (!hasMore) return;
    }
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      this.#isFailing = false;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      const message = "cannot use the token cache; clients may have to log in again after a restart of all members";
      if (!this.#isFailing) this.#parts.log.warn(message, { error: error.message });
      this.#isFailing = true;
      this.#rewritten = undefined;
      this.#position = 0;
    }
  }
}
