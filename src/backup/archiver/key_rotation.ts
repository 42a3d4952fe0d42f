/**
 * Rotates an archive's key to the last one in the key file.
 *
 * 1. Each archiver that finds a new key in its file announces that in the archive. The archive is the only place that
 *    all archivers share, since they may run beside etcd.
 * 2. Once every member has announced the key, the archiver of the owner makes it the current one (keyring.ts).
 * 3. That archiver waits until any other that writes has noticed, and encrypts all objects again (resealer.ts).
 * 4. It removes the old key from archive.json.
 *
 * The archive records the step, so any archiver continues after a crash. No failure here stops the backup.
 */

import { type Condition, condition } from "../../base/conditions/condition.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { ObjectsError } from "../../io/objects.ts";
import type { Archive } from "../archive.ts";
import { BackupError, KeyError } from "../error.ts";
import { encodeJson } from "../format.ts";
import type { Keyring } from "../keyring.ts";
import { announcementsOf } from "../names.ts";
import type { ArchiveParts } from "../timeline.ts";
import type { Poll } from "./observer.ts";
import { Resealer } from "./resealer.ts";
import type { Upkeep } from "./upkeep.ts";

/** An archiver that writes reads archive.json at each check. After this many checks, none uses the old key any more. */
const SETTLING_CHECKS = 2;

export interface KeyRotationParts extends ArchiveParts {
  readonly clock: Clock;
  /** Reads the key file again, or rejects with the reason why it is unusable. Default: the keys never change. */
  readonly readKeys?: (() => Promise<readonly string[]>) | undefined;
}

/** "file" and "archive" are about every archiver's own keys, and the others about the rotation that the owner runs. */
type Concern = "file" | "archive" | "step" | "pass";

export class KeyRotation {
  readonly #parts: KeyRotationParts;
  readonly #archive: Archive;
  readonly #keyring: Keyring;
  readonly #checkMs: number;
  readonly #warnings = new Map<Concern, Condition>();
  /** The keys that rotations have replaced, as of the last review; undefined if that has failed. */
  #retired: readonly string[] | undefined;
  /** Whether the archive has been reviewed since the owner last tried to take a step. */
  #isStepDue = false;
  /** The pass for the current key, and when it may continue. It stays once it is done, so that it is not repeated. */
  #pass: { readonly resealer: Resealer; dueMs: number } | undefined;
  /** When the archive is reviewed next, on the monotonic clock. */
  #reviewMs = -Infinity;

  constructor(parts: KeyRotationParts, archive: Archive, keyring: Keyring, checkMs: number) {
    this.#parts = parts;
    this.#archive = archive;
    this.#keyring = keyring;
    this.#checkMs = checkMs;
  }

  get warning(): Condition | undefined {
    const warnings = this.#warnings;
    return warnings.get("file") ?? warnings.get("archive") ?? warnings.get("step") ?? warnings.get("pass");
  }

  /** Follows the key file and the archive's current key, and announces a new key. Every archiver calls it each round. */
  async review(poll: Poll): Promise<void> {
    await this.#readFile();
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs < this.#reviewMs) return;
    this.#reviewMs = nowMs + this.#checkMs;
    this.#retired = undefined;
    await this.#attempt("archive", async () => {
      if (!await this.#archive.exists()) return undefined;
      const keyring = this.#keyring;
      const retired = await keyring.retired();
      await this.#announce(poll, keyring.wanted(retired));
      this.#retired = retired;
      this.#isStepDue = true;
      // No rotation can begin before this member's file changes.
      if (keyring.sealing.keys.length === 1) this.#reviewMs = Infinity;
      if (keyring.listed.includes(keyring.current)) return undefined;
      const error = `it lacks the backup's current key, ${keyring.fingerprintOf(keyring.current)}`;
      return condition("BACKUP_KEY_UNUSABLE", { error });
    });
  }

  /** Takes the next step of a rotation, if one is due. Only an archiver that writes for the owner may call it. */
  async advance(poll: Poll, upkeep: Upkeep): Promise<void> {
    if (this.#isStepDue) await this.#attempt("step", () => this.#takeStep(poll));
    const pass = this.#pass;
    const { clock } = this.#parts;
    if (pass?.resealer.key !== this.#keyring.current || pass.resealer.isDone) return;
    if (upkeep.running !== undefined || clock.monotonicMs() < pass.dueMs) return;
    upkeep.start("resealing", async () => {
      await pass.resealer.step();
      this.#report("pass", undefined);
      if (pass.resealer.isDone) this.#reviewMs = -Infinity;
    }, (error) => {
      pass.dueMs = clock.monotonicMs() + this.#checkMs;
      this.#report("pass", condition("BACKUP_ROTATION_FAILING", { error: error.message }));
    });
  }

  /** Forgets the owner's warnings. Call it while this archiver does not write for the owner. */
  standBy(): void {
    this.#warnings.delete("step");
    this.#warnings.delete("pass");
  }

  /** A file that is unusable, as while it is being saved, changes nothing. */
  async #readFile(): Promise<void> {
    try {
      const keys = await this.#parts.readKeys?.() ?? this.#keyring.listed;
      this.#report("file", undefined);
      if (keys.join() === this.#keyring.listed.join()) return;
      this.#keyring.setListed(keys);
      this.#reviewMs = -Infinity;
      this.#parts.log.info("read the backup's key file again", { "keys": this.#fingerprintsOf(keys) });
    } catch (error) {
      this.#report("file", condition("BACKUP_KEY_UNUSABLE", { error: (error as Error).message }));
    }
  }

  /** Announces `wanted`, and withdraws what this member has announced before, since its file may have lost that key. */
  async #announce({ run, status }: Poll, wanted: string | undefined): Promise<void> {
    const { objects } = this.#parts;
    const prefix = announcementsOf(run.cluster, idText(status.memberId));
    const own = wanted && prefix + this.#keyring.fingerprintOf(wanted);
    const stored = (await objects.list(prefix)).map(({ name }) => name);
    if (own !== undefined && !stored.includes(own)) await objects.create(own, encodeJson({}));
    for (const name of stored) if (name !== own) await objects.remove(name);
  }

  async #takeStep(poll: Poll): Promise<Condition | undefined> {
    const keyring = this.#keyring;
    const { clock, log } = this.#parts;
    this.#isStepDue = false;
    if (this.#retired === undefined) return undefined;
    // The archive may have changed since the review, if this archiver has only just taken over.
    if (keyring.sealing.keys.length > 1) await this.#archive.exists();
    await keyring.recordRotation();
    const wanted = keyring.wanted(this.#retired);
    const awaited = wanted === undefined ? undefined : await this.#awaited(poll, wanted);
    if (wanted !== undefined && awaited === undefined) {
      await keyring.beginRotation(wanted);
      log.info("began to rotate the backup's key", { "key": keyring.fingerprintOf(wanted) });
      await keyring.recordRotation();
    }
    const retired = keyring.sealing.keys.length > 1 ? await keyring.retired() : [];
    const resealer = this.#pass?.resealer;
    if (retired.length === 0) this.#pass = undefined;
    else if (resealer?.key !== keyring.current) {
      const dueMs = clock.monotonicMs() + SETTLING_CHECKS * this.#checkMs;
      this.#pass = { resealer: new Resealer(this.#parts, keyring, retired), dueMs };
    } else if (resealer.isDone && keyring.earlier.length > 0) {
      const replaced = this.#fingerprintsOf(keyring.earlier);
      await keyring.endRotation();
      log.info("rotated the backup's key", { "replaced": replaced, "objects": resealer.resealedCount });
    }
    return awaited;
  }

  /** Returns a warning unless all members have announced `key`. */
  async #awaited({ run, status }: Poll, key: string): Promise<Condition | undefined> {
    const fingerprint = this.#keyring.fingerprintOf(key);
    if (status.members === undefined || !status.isCurrent) {
      const error = "the cluster's members cannot be listed without a quorum, or through a gRPC proxy";
      return condition("BACKUP_ROTATION_FAILING", { error });
    }
    const members: string[] = [];
    for (const id of status.members.memberIds) {
      const name = announcementsOf(run.cluster, id) + fingerprint;
      if ((await this.#parts.objects.list(name)).length === 0) members.push(status.memberNames?.[id] || id);
    }
    return members.length === 0 ? undefined : condition("BACKUP_KEY_AWAITED", { fingerprint, members });
  }

  /** Runs `work`, and reports the warning that it returns, or its failure. */
  async #attempt(concern: Concern, work: () => Promise<Condition | undefined>): Promise<void> {
    try {
      this.#report(concern, await work());
    } catch (error) {
      if (!(error instanceof ObjectsError || error instanceof BackupError)) throw error;
      const facts = { error: error.message.split("\n")[0] };
      if (error instanceof KeyError) this.#report(concern, condition("BACKUP_KEY_UNUSABLE", facts));
      else if (this.#keyring.sealing.keys.length === 1) this.#report(concern, undefined);
      else this.#report(concern, condition("BACKUP_ROTATION_FAILING", facts));
    }
  }

  /** A warning is logged when it appears or changes, since `backup run` has no other way to show it. */
  #report(concern: Concern, warning: Condition | undefined): void {
    if (warning === undefined) return void this.#warnings.delete(concern);
    if (warning.text !== this.#warnings.get(concern)?.text) {
      this.#parts.log.warn(`the archiver ${warning.text}`, { remedy: warning.remedy });
    }
    this.#warnings.set(concern, warning);
  }

  #fingerprintsOf(keys: readonly string[]): string {
    return keys.map((key) => this.#keyring.fingerprintOf(key)).join(", ");
  }
}
