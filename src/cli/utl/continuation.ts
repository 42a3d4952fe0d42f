/**
 * The revision at which `snapshot restore` continues: the clock's, or the operator's `--continue-at`. Several members
 * cannot each read the clock, and a file may be ahead of it. The command then refuses, and prints itself with that flag.
 *
 * Each restore must continue above all earlier ones, or two histories would have the same revisions. An old value is
 * recognized by the clock. A recent one is recorded as an empty file in the user's state directory, because the data
 * directory of the earlier restore has been moved or removed by then.
 */

import { join } from "node:path";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { clockRevision } from "../../base/history/raised_revisions.ts";
import { shellWord } from "../../base/text/key_text.ts";
import { bootstrapMemberId, idText } from "../../cluster/membership/mod.ts";
import { writeAtomically } from "../../io/atomic_file.ts";
import { DiskError } from "../../io/disk.ts";
import { systemClock, systemCrypto, systemDisk } from "../../io/system/mod.ts";
import { type CommandError, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { revisionAbove } from "./new_history.ts";
import type { MemberPlan } from "./restored_member.ts";

/** An operator has this long to restore all members with one value. */
const AGE_MS_MAX = 24 * 3_600_000;

/** The flags that the advised command keeps. Global ones are left out, because they may hold a password. */
const REPEATED_FLAGS = [
  ...["data-dir", "wal-dir", "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls"],
  ...["skip-hash-check", "source-wal-dir", "skip-wal", "to-last-readable", "drop-damaged"],
];

export class Continuation {
  readonly #invocation: Invocation;
  readonly #plan: MemberPlan;
  /** The value of `--continue-at`, or undefined if the clock decides. */
  readonly #given: bigint | undefined;
  /** The highest revision that is recorded for this member, or 0. `check` reads it. */
  #recorded = 0n;

  constructor(invocation: Invocation, plan: MemberPlan) {
    const { flags } = invocation;
    this.#invocation = invocation;
    this.#plan = plan;
    this.#given = flags.isSet("continue-at") ? flags.integer("continue-at") : undefined;
  }

  /** Makes the checks that do not need the file, which may take long to read. Throws a CommandError. */
  async check(): Promise<void> {
    this.#recorded = await this.#readHighest();
    const given = this.#given;
    if (given === undefined && this.#plan.members.length > 1) {
      throw this.#refusal("all members must continue at one revision, above any that clients have seen", 0n);
    }
    if (given !== undefined && given < clockRevision(systemClock.wallMs() - AGE_MS_MAX)) {
      throw this.#refusal(`revision ${given} is over a day behind the clock, so clients may have seen it`, given);
    }
    const revision = this.#revision();
    if (this.#recorded > 0n && revision <= this.#recorded) {
      const earlier = `this member was already restored at revision ${this.#recorded} (see ${this.#directory()})`;
      throw this.#refusal(`${earlier}, so clients may have seen revision ${revision}`, revision);
    }
  }

  /** Returns the revision at which a file that ends at `latest` continues. Throws a CommandError. */
  revisionAfter(latest: bigint): bigint {
    const revision = this.#revision();
    if (revision > latest) return revision;
    const reason = this.#given === undefined
      ? `the file's revision, ${latest}, is ahead of the one that this machine's clock gives; check the clock`
      : `revision ${revision} is not above the file's, ${latest}`;
    throw this.#refusal(reason, latest);
  }

  /** Records the operator's value after the restore. The member is complete, so a failure is only logged. */
  async record(): Promise<void> {
    if (this.#given === undefined) return;
    const log = await this.#invocation.console.log();
    const warn = (reason: string): void =>
      log.warn("cannot record the value of --continue-at; never use it for another restore", { reason });
    const directory = this.#directory();
    if (directory === undefined) return warn("neither XDG_STATE_HOME nor HOME is set");
    const path = join(directory, `${this.#given}-${this.#member()}`);
    try {
      await systemDisk.makeDirectory(directory);
      await writeAtomically(systemDisk, path, `${path}.tmp`, EMPTY_BYTES);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      warn(error.message);
    }
  }

  #revision(): bigint {
    return this.#given ?? BigInt(clockRevision(systemClock.wallMs()));
  }

  async #readHighest(): Promise<bigint> {
    const directory = this.#directory();
    const names = directory === undefined ? [] : await systemDisk.list(directory).catch(() => []);
    const pattern = new RegExp(`^(\\d+)-${this.#member()}$`);
    const revisions = names.map((name) => BigInt(pattern.exec(name)?.[1] ?? 0));
    return revisions.reduce((highest, revision) => revision > highest ? revision : highest, 0n);
  }

  #directory(): string | undefined {
    const { XDG_STATE_HOME, LOCALAPPDATA, HOME } = this.#invocation.console.environment;
    const state = XDG_STATE_HOME || LOCALAPPDATA || (HOME && join(HOME, ".local", "state"));
    return state ? join(state, "keelson", "restores") : undefined;
  }

  /** Records are kept by the member's peer URLs, since one machine may restore several members with one value. */
  #member(): string {
    return idText(bootstrapMemberId(this.#plan.self.peerUrls, "", (data) => systemCrypto.sha1(data)));
  }

  /** The advised revision is above `seen`, and above the recorded ones. */
  #refusal(reason: string, seen: bigint): CommandError {
    const { flags, arguments: [file], console } = this.#invocation;
    const words = REPEATED_FLAGS.filter((name) => flags.isSet(name)).map((name) => {
      if (flags.find(name)!.kind === "string") return `--${name}=${shellWord(flags.string(name))}`;
      return flags.boolean(name) ? `--${name}` : `--${name}=false`;
    });
    const flag = `--continue-at=${revisionAbove(seen > this.#recorded ? seen : this.#recorded, systemClock.wallMs())}`;
    const advice = this.#plan.members.length === 1
      ? "If clients have seen no higher revision, run:"
      : `Restore every member with the same ${flag}, also any that is already restored. For this one:`;
    return failed(
      `${reason}\n${advice}\n  ${[console.program, "snapshot restore", shellWord(file), ...words, flag].join(" ")}`,
    );
  }
}
