/** Builds a plan, either from a source of keys or from the file of an earlier plan. */

import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { bytesFromLatin1, latin1 } from "../../base/bytes.ts";
import {
  currentRevision,
  type EarlierPlan,
  type LeasePolicy,
  type Plan,
  planOverwrite,
  planRest,
  planRollback,
  planUndo,
  type PrefixOrigin,
  type ReplanOptions,
  type Source,
} from "../../client/rollback/mod.ts";
import type { Session } from "../../connection/mod.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { refuseDoubt } from "../target.ts";
import { commandLine, type WriteOptions } from "./arguments.ts";
import { deletionsOf } from "./deletions.ts";
import { ifReadable } from "./failure.ts";
import { clusterDoubt, currentIdentity } from "./identity.ts";
import { interruptedPlans } from "./interrupted.ts";
import type { Patterns } from "./pattern.ts";
import { PlanFile, type PlanHead, planIdentity } from "./plan_file.ts";

/**
 * The directories to try for a plan file. /var/tmp survives a reboot, and /dev/shm is the only writable one in a
 * container with a read-only file system.
 */
const DIRECTORIES = process.platform === "win32" ? [tmpdir(), "."] : ["/var/tmp", "/tmp", ".", "/dev/shm"];

export interface Task extends PrefixOrigin {
  plan(files: PlanFiles, listeners: ReplanOptions, onTitle: (title: string) => void): Promise<Plan>;
  /**
   * Returns reasons why the command's arguments are probably a mistake. A task that runs a saved plan file lacks this
   * method, since the user has already accepted the plan's prefix.
   */
  doubts?(plan: Plan): readonly string[] | Promise<readonly string[]>;
  /** Doubts about the source or a pattern. They apply even if the plan changes nothing, which would look like success. */
  readonly sourceDoubts?: readonly string[];
  /** The command to suggest for restoring the namespace definitions too, if the source has any. */
  readonly reservedWords?: readonly string[];
  /** The command to suggest with --overwrite after a conflict. The default is `rollback --continue`. */
  readonly overwriteWords?: readonly string[];
  /** What to say if the source has none of the selected keys. The default speaks of a prefix. */
  readonly noKeysText?: string;
  /** Set for `rollback --continue`. */
  readonly isContinued?: boolean;
}

/** The plan files that one command opens or creates. A created file stays unlinked until `keep`. */
export class PlanFiles {
  /** Whether the opened plan file was made for another cluster, which only --force accepts. */
  isForeign = false;
  readonly #invocation: Invocation;
  readonly #session: Session;
  #opened: PlanFile | undefined;
  #created: PlanFile | undefined;

  constructor(invocation: Invocation, session: Session) {
    this.#invocation = invocation;
    this.#session = session;
  }

  /** The path of the plan file that is being executed. */
  get path(): string {
    return (this.#created ?? this.#opened)!.path;
  }

  async open(path: string): Promise<PlanFile> {
    const file = this.#opened = await PlanFile.open(systemDisk, resolve(path));
    const own = await currentIdentity(this.#session.caller, bytesFromLatin1(file.head.prefix));
    const doubt = clusterDoubt(path, planIdentity(file.head), own);
    this.isForeign = doubt !== undefined;
    refuseDoubt(this.#invocation, doubt);
    return file;
  }

  /** Makes a plan in a new file. */
  async create(head: Omit<PlanHead, "cluster" | "marks">, make: (spool: PlanFile) => Promise<Plan>): Promise<Plan> {
    const { flags, console } = this.#invocation;
    const { clusterId, marks } = await currentIdentity(this.#session.caller, bytesFromLatin1(head.prefix));
    const name = `keelson-${head.baseRevision}-${randomUUID().slice(0, 8)}.plan`;
    const directories = [...console.environment.TMPDIR ? [console.environment.TMPDIR] : [], ...DIRECTORIES];
    const paths = flags.isSet("plan-file")
      ? [resolve(flags.string("plan-file"))]
      : directories.map((one) => resolve(one, name));
    await this.#refuseEarlierPlan(paths[0]);
    const file = this.#created = await PlanFile.create(systemDisk, paths, { ...head, cluster: clusterId, marks });
    const plan = await make(file);
    await file.complete();
    return plan;
  }

  /** The plan files of interrupted runs, whose writes the created plan cannot undo. The newest comes first. */
  async interrupted(signal: AbortSignal): Promise<string[]> {
    if (this.#created === undefined || this.#opened !== undefined) return [];
    return await interruptedPlans(this.#session.caller, this.#created, signal);
  }

  async keep(): Promise<void> {
    await this.#created?.keep();
  }

  async close(): Promise<void> {
    await this.#opened?.close();
    await this.#created?.close();
  }

  /** Throws a CommandError if `path` holds a plan, as it does when an interrupted command is run again. */
  async #refuseEarlierPlan(path: string): Promise<void> {
    const head = await ifReadable(PlanFile.readHead(systemDisk, path));
    if (head === undefined) return;
    const [resume, undo] = ["--continue", "--undo"].map((flag) =>
      commandLine(this.#invocation, ["rollback", flag, path])
    );
    throw failed(
      `cannot create the plan file: ${path} holds the plan of an earlier run (${head.title})\n` +
        `To continue that run, if it was interrupted:\n  ${resume}\nTo undo it:\n  ${undo}\n` +
        "Use another --plan-file only for a new change: its undo does not reverse the earlier run's writes.",
    );
  }
}

export interface SourceTask extends WriteOptions, Omit<Task, "plan"> {
  readonly title: string;
  readonly prefix: Uint8Array;
  readonly selects?: Patterns["selects"];
  readonly source: Source;
  readonly keepsOtherKeys: boolean;
  readonly keepsExistingKeys?: boolean;
  /** Whether the source is a file or a backup. If such a source has no keys, it is probably the wrong one. */
  readonly isFile: boolean;
}

export function sourceTask({ caller }: Session, task: SourceTask): Task {
  const { title, prefix, selects, source, keepsOtherKeys, keepsExistingKeys, leases } = task;
  return {
    ...task,
    async plan(files, listeners, onTitle) {
      onTitle(title);
      const baseRevision = task.baseRevision ?? await currentRevision(caller, prefix);
      const isContinued = task.baseRevision !== undefined;
      const options = {
        prefix,
        selects,
        baseRevision,
        keepsOtherKeys,
        keepsExistingKeys,
        leases,
        ...isContinued ? { signal: listeners.signal } : listeners,
      };
      const head = { title, prefix: latin1(prefix), baseRevision, leases };
      const plan = await files.create(head, (spool) => planRollback(caller, source, { ...options, spool }));
      if (!isContinued) return plan;
      // With --base-revision, an earlier run may have written any of these changes, so all are marked as sent.
      for await (const page of plan.spool.read()) await plan.spool.setSent(page, true);
      const rest = await planRest(caller, plan, { ...listeners, deletions: deletionsOf(caller) });
      // Unchanged and skipped keys are not in the plan file, so their counts come from the first pass.
      const { unchanged, sourceCount, reserved, leaseSkipped, liveLeaseSkipped, heldSkipped, leaseDetached } =
        plan.summary;
      const leaseCounts = { leaseSkipped, liveLeaseSkipped, heldSkipped, leaseDetached };
      return {
        ...rest,
        summary: { ...rest.summary, unchanged, sourceCount, reserved, ...leaseCounts },
      };
    },
    doubts: async (plan) => [
      ...await task.doubts?.(plan) ?? [],
      ...task.isFile && plan.summary.sourceCount === 0 ? ["The source has no key with this prefix."] : [],
    ],
  };
}

export interface FileTask {
  readonly action: "continue" | "undo";
  readonly path: string;
  readonly overwrites: boolean;
  /** The lease policy of an undo. --continue uses the policy in the plan file instead. */
  readonly leases: LeasePolicy;
}

export function fileTask({ caller }: Session, { action, path, overwrites, leases: given }: FileTask): Task {
  return {
    overwriteWords: ["rollback", `--${action}`, path],
    isContinued: action === "continue",
    async plan(files, listeners, onTitle) {
      const spool = await files.open(path);
      const { head } = spool;
      const earlier: EarlierPlan = { ...head, prefix: bytesFromLatin1(head.prefix), spool };
      const title = `${action === "undo" ? "Undoing" : "Continuing"}: ${head.title}`;
      onTitle(title);
      if (action === "continue" && !overwrites) {
        return await planRest(caller, earlier, { ...listeners, deletions: deletionsOf(caller) });
      }
      const leases = action === "undo" ? given : head.leases;
      const baseRevision = await currentRevision(caller, earlier.prefix);
      return await files.create({ title, prefix: head.prefix, baseRevision, leases }, (spool) => {
        const options = { ...listeners, baseRevision, leases, spool };
        if (!overwrites) return planUndo(caller, earlier, options);
        return planOverwrite(caller, earlier, action === "undo" ? "before" : "after", options);
      });
    },
  };
}
