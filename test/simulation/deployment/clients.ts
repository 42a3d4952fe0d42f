/** The clients that run all the time: the ledger's writer and reader, a bulk writer, and a compactor. */

import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { Random } from "../world/random.ts";
import { LEDGER_PREFIX, type Write } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Bulk } from "./setup.ts";
import type { Site } from "./site.ts";

/** In a deployment with tenants, the bulk writer is one of them. */
export const BULK_PREFIX = "/tenants/bulk/";
const WRITE_PAUSE_MS = 400;
const COMPACTION_INTERVAL_MS = 8000;
const SPACE_INTERVAL_MS = 100;
/** A member that uses less than these shares of its disk and its memory limit is far from full (docs/capacity.md). */
const CROWDED_DISK_SHARE = 0.8;
const CROWDED_MEMORY_SHARE = 0.5;

export class Clients {
  /** Above 0, the bulk writer rests. */
  restCount = 1;
  readonly #site: Site;
  readonly #random: Random;
  /** For this generation of the data. */
  #revisions = new Map<number, Write>();
  #isStopped = false;

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
    const { bulk, hasCompactor } = site.setup;
    for (let i = 0; i < 2; i++) this.#repeat(2 * WRITE_PAUSE_MS, () => this.write(this.#anyMachine()));
    this.#repeat(2 * WRITE_PAUSE_MS, () => this.#read());
    if (bulk !== undefined) this.#repeat(bulk.pauseMs, () => this.#writeBulk(bulk));
    if (bulk !== undefined) this.#watchSpace();
    if (hasCompactor) this.#compactLikeKubernetes();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Adds a write to the ledger. */
  async write(machine: Machine, timeoutMs?: number): Promise<Write | EtcdError> {
    const site = this.#site;
    const write = site.ledger.begin(site.nowMs);
    const put = { key: utf8(LEDGER_PREFIX + write.token), value: utf8("x") };
    const response = await site.call(machine, KV.put, put, timeoutMs);
    if (response instanceof EtcdError) return response;
    const revision = Number(response.header!.revision);
    write.acknowledged = { ms: site.nowMs, revision };
    site.tell(() => `${machine.name} acknowledges ${write.token} at revision ${revision}`);
    const other = this.#revisions.get(revision);
    this.#revisions.set(revision, write);
    if (other?.debt === "owed" && !site.excuses("stale read")) {
      site.fail("revision", `${other.token} and ${write.token} both have revision ${revision}`);
    }
    return write;
  }

  /** Undefined if the member does not respond. */
  async tokensServedBy(machine: Machine): Promise<Set<string> | undefined> {
    const response = await this.#site.call(machine, KV.range, { ...prefixRange(LEDGER_PREFIX), keys_only: true });
    if (response instanceof EtcdError) return undefined;
    return new Set(response.kvs.map(({ key }) => latin1(key).slice(LEDGER_PREFIX.length)));
  }

  /** The members that take writes, the largest group first. In a group, each reads what was written through the first. */
  async servingGroups(): Promise<Machine[][]> {
    const { running } = this.#site;
    const groups: Machine[][] = [];
    const writes = await Promise.all(running.map((machine) => this.write(machine)));
    const served = await Promise.all(
      running.map((machine, i) => writes[i] instanceof EtcdError ? undefined : this.tokensServedBy(machine)),
    );
    for (const [i, write] of writes.entries()) {
      if (write instanceof EtcdError || groups.flat().includes(running[i])) continue;
      groups.push(running.filter((_, other) => other === i || served[other]?.has(write.token)));
    }
    return groups.sort((a, b) => b.length - a.length);
  }

  #anyMachine(): Machine {
    return this.#random.pick(this.#site.running);
  }

  #repeat(pauseMs: number, work: () => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (;;) {
        await this.#site.sleep(this.#random.between(0.5, 1.5) * pauseMs);
        if (this.#isStopped) return;
        await work();
      }
    };
    void loop();
  }

  async #read(): Promise<void> {
    const site = this.#site;
    const wasExcused = site.excuses("stale read");
    const write = site.ledger.owed.findLast(({ debt }) => debt === "owed");
    const machine = this.#anyMachine();
    if (write === undefined) return;
    const response = await site.call(machine, KV.range, { key: utf8(LEDGER_PREFIX + write.token) });
    if (response instanceof EtcdError || response.count > 0n || write.debt !== "owed") return;
    if (wasExcused || site.excuses("stale read")) return;
    site.fail("stale", `${machine.name} lacks ${write.token} at revision ${response.header!.revision}`);
  }

  async #writeBulk({ keySize, valueSize, keyCount, putsPerTransaction }: Bulk): Promise<void> {
    if (this.restCount > 0) return;
    const first = this.#random.below(keyCount);
    const success = Array.from({ length: Math.min(putsPerTransaction, keyCount) }, (_, i) => ({
      request_put: {
        key: utf8(`${BULK_PREFIX}${(first + i) % keyCount}-`.padEnd(keySize, "k")),
        value: new Uint8Array(valueSize).fill(1 + this.#random.below(20)),
      },
    }));
    const response = await this.#site.call(this.#anyMachine(), KV.txn, { success }, 8000);
    this.#site.coverage.count(`bulk: ${response instanceof EtcdError ? response.status : "written"}`);
  }

  #watchSpace(): void {
    const site = this.#site;
    site.lab.time.every(SPACE_INTERVAL_MS, () => site.episode.hadCrowdedMember ||= site.running.some(isCrowded));
  }

  /** It records the revision in a key first, and compacts to that of its previous round. */
  #compactLikeKubernetes(): void {
    let previous = 0n;
    this.#repeat(COMPACTION_INTERVAL_MS, async () => {
      const site = this.#site;
      const machine = this.#anyMachine();
      const put = { key: utf8("compact_rev_key"), value: utf8(`${previous}`) };
      const response = await site.call(machine, KV.txn, { success: [{ request_put: put }] });
      if (response instanceof EtcdError) return;
      const revision = previous;
      previous = response.header!.revision;
      if (revision > 0n) await site.call(machine, KV.compact, { revision });
    });
  }
}

function isCrowded({ computer: { volume, volumeSize, memoryLimit }, process }: Machine): boolean {
  return volume.room < (1 - CROWDED_DISK_SHARE) * volumeSize ||
    (process?.memorySize ?? 0) > CROWDED_MEMORY_SHARE * memoryLimit;
}

export function prefixRange(prefix: string): { key: Uint8Array; range_end: Uint8Array } {
  return { key: utf8(prefix), range_end: utf8(prefix.replace(/\/$/, "0")) };
}
