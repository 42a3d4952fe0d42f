/**
 * The plan file (frozen), in the frames of `frames.ts`. It lists the changes of a rollback or import, with everything
 * that --continue and --undo need.
 *
 *     "keelson plan 1\n"
 *     first   JSON: PlanHead
 *     then    etcdserverpb.WatchResponse: one event for each change, in key order. `prev_kv` is the key before it, with
 *             its mod revision; `kv` is the key after it, with only its name if the type is DELETE.
 *     after the last frame, one byte for each change: 1 if it may have been written. These are overwritten in place.
 */

import { dirname } from "node:path";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { WatchResponse } from "../../client/messages/mod.ts";
import { type Change, type LeasePolicy, SKIP_LEASED, type Spool } from "../../client/rollback/mod.ts";
import type { IncarnationId } from "../../cluster/membership/mod.ts";
import { type Disk, DiskError, type File } from "../../io/disk.ts";
import { failed } from "../../terminal/command_line/mod.ts";
import { type FileKind, FrameReader, FrameWriter, inFrames } from "./frames.ts";

const PLAN: FileKind = {
  name: "keelson plan ",
  mismatch: "is not a plan file\nA rollback or import prints the name of its plan file before it writes.",
  advice: "Run the rollback again, with --to-revision or --from.",
};

/** Event.type (frozen: on the wire). */
const PUT = 0;
const DELETE = 1;

/** Bytes that are copied at once. */
const COPY_SIZE = 1024 * 1024;

export interface PlanHead {
  readonly title: string;
  /** The cluster ID, in hexadecimal. */
  readonly cluster: string;
  /** The cluster's marks, as in `identity.ts`. Absent up to release 0.10.0. */
  readonly marks?: IncarnationId["marks"];
  /** The bytes of the prefix, as a Latin-1 string. */
  readonly prefix: string;
  readonly baseRevision: number;
  readonly leases: LeasePolicy;
}

export function planIdentity({ cluster, marks = {} }: PlanHead): IncarnationId {
  return { clusterId: cluster, marks };
}

/**
 * A new plan file stays unlinked until `keep`, so a command that ends before it writes to the cluster leaves no values
 * on disk, even if it is killed. Its methods reject with a CommandError or DiskError.
 */
export class PlanFile implements Spool {
  readonly head: PlanHead;
  readonly path: string;
  readonly #disk: Disk;
  #file: File;
  /** Writes the plan's header and changes to the file. Undefined once all of them are written. */
  #frames: FrameWriter | undefined;
  #count = 0;
  #sent: Uint8Array = new Uint8Array(0);
  #sentPosition = 0;
  /** Serializes the writes of `#sent` to the file, because their byte ranges can overlap. */
  #lastWrite: Promise<unknown> = Promise.resolve();

  private constructor(disk: Disk, file: File, head: PlanHead) {
    this.path = file.path;
    this.#disk = disk;
    this.#file = file;
    this.head = head;
  }

  /** Creates the file at the first of `paths` that is free and writable. */
  static async create(disk: Disk, paths: readonly string[], head: PlanHead): Promise<PlanFile> {
    const plan = new PlanFile(disk, await createFirst(disk, paths), head);
    plan.#frames = new FrameWriter(plan.#file, PLAN);
    try {
      await disk.remove(plan.path);
      await plan.#frames.write(utf8(JSON.stringify(head)));
      return plan;
    } catch (error) {
      await plan.close();
      throw error;
    }
  }

  /** Reads only the head of a plan file. Resolves to undefined if there is no such file, or it is empty. */
  static async readHead(disk: Disk, path: string): Promise<PlanHead | undefined> {
    // A pipe has no size either, and opening it would block.
    if (!(await disk.stat(path))?.size) return undefined;
    const file = await disk.open(path);
    try {
      for await (const payload of new FrameReader(file, PLAN).payloads()) return JSON.parse(utf8Text(payload));
      return undefined;
    } finally {
      await file.close();
    }
  }

  /** Opens an existing plan file, and verifies all its frames. The file stays locked until it is closed. */
  static async open(disk: Disk, path: string): Promise<PlanFile> {
    const file = await disk.open(path, { write: true, awaitsUnlock: true });
    try {
      if (!await file.tryLock()) throw failed(`${path} is in use by another command`);
      const frames = new FrameReader(file, PLAN);
      let head: PlanHead | undefined;
      let count = 0;
      for await (const payload of frames.payloads()) {
        if (head === undefined) head = JSON.parse(utf8Text(payload));
        else count += frames.decode(WatchResponse, payload).events.length;
      }
      if (head === undefined) throw frames.damaged("is damaged: it has no header");
      // In a plan file from an older release, the lease policy lacks the field `held`, so the default applies.
      const plan = new PlanFile(disk, file, { ...head, leases: { ...SKIP_LEASED, ...head.leases } });
      plan.#sentPosition = frames.position;
      plan.#sent = await frames.read(count, await file.size());
      await frames.requireEnd();
      return plan;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async append(changes: readonly Change[]): Promise<void> {
    this.#count += changes.length;
    const sizeOf = ({ key, before, after }: Change) =>
      key.length + (before?.value.length ?? 0) + (after?.value.length ?? 0);
    for (const group of inFrames(changes, sizeOf)) {
      const events = group.map(({ key, before, after }) => ({
        type: after === undefined ? DELETE : PUT,
        kv: { key, value: after?.value, lease: after?.lease },
        prev_kv: before && { value: before.value, lease: before.lease, mod_revision: before.mod_revision },
      }));
      await this.#frames!.write(WatchResponse.encode({ events }));
    }
  }

  /**
   * Writes the final frame, and one zero byte per change to mark it as unsent. No change can be appended afterwards.
   */
  async complete(): Promise<void> {
    await this.#frames!.end();
    this.#sentPosition = this.#frames!.size;
    this.#frames = undefined;
    this.#sent = new Uint8Array(this.#count);
    await this.#file.write(this.#sent, this.#sentPosition);
  }

  /**
   * Saves the finished plan durably at `path`. Until now it was in a temporary file without a name. Such a file cannot
   * be hard-linked, so it is copied.
   */
  async keep(): Promise<void> {
    const named = await createFirst(this.#disk, [this.path]);
    const unnamed = this.#file;
    try {
      await named.tryLock();
      const buffer = new Uint8Array(COPY_SIZE);
      for (let position = 0, count; (count = await unnamed.read(buffer, position)) > 0; position += count) {
        await named.write(buffer.subarray(0, count), position);
      }
      await named.syncData();
      await this.#disk.syncDirectory(dirname(this.path));
    } catch (error) {
      await named.close();
      await this.#disk.remove(this.path);
      throw error;
    }
    this.#file = named;
    await unnamed.close();
  }

  async *read(): AsyncGenerator<Change[]> {
    const frames = new FrameReader(this.#file, PLAN);
    let index = 0;
    let isHead = true;
    for await (const payload of frames.payloads()) {
      if (!isHead) {
        yield frames.decode(WatchResponse, payload).events.map(({ type, kv, prev_kv }) => ({
          key: kv!.key,
          before: prev_kv && { ...prev_kv, key: kv!.key },
          after: type === DELETE ? undefined : kv,
          index: index++,
        }));
      }
      isHead = false;
    }
  }

  wasSent({ index }: Change): boolean {
    return this.#sent[index!] !== 0;
  }

  async setSent(changes: readonly Change[], isSent: boolean): Promise<void> {
    if (changes.length === 0) return;
    for (const { index } of changes) this.#sent[index!] = Number(isSent);
    const start = changes.reduce((least, { index }) => Math.min(least, index!), Infinity);
    const end = changes.reduce((most, { index }) => Math.max(most, index!), 0) + 1;
    const write = () => this.#file.write(this.#sent.slice(start, end), this.#sentPosition + start);
    await (this.#lastWrite = this.#lastWrite.then(write));
    await this.#file.syncData();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

async function createFirst(disk: Disk, paths: readonly string[]): Promise<File> {
  let failure: DiskError | undefined;
  for (const path of paths) {
    try {
      return await disk.open(path, { write: true, create: true, exclusive: true });
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      failure ??= error;
    }
  }
  throw failed(`cannot create the plan file: ${failure!.message}\nName a new file with --plan-file.`);
}
