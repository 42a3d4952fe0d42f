/** The Go program that loads a cluster, records what its clients saw, and judges it: test/interop/history. */
import { type ChildProcess, spawn } from "node:child_process";
import { within } from "../../harness/until.ts";
import { programPath } from "../../interop/tools.ts";
import { check, type Context } from "../context.ts";

/** From the order to stop to the verdict: leases run out, watches catch up, porcupine thinks. */
const VERDICT_TIMEOUT_MS = 300_000;

/** What it prints, as far as it is shown. */
export interface Verdict {
  readonly operations: number;
  readonly acknowledged: number;
  readonly inDoubt: number;
  readonly adopted: number;
  readonly serializable: number;
  readonly events: number;
  readonly leases: number;
  readonly compactions: number;
  readonly longestWithoutWriteMs: number;
  /** The fault in which that time began. */
  readonly longestWithoutWriteDuring: string;
  readonly verdict: string;
  readonly failures?: readonly string[];
}

export class History {
  readonly #child: ChildProcess;
  readonly #end: Promise<string>;

  /** `endpoints`: of all members, host:port, in their order. `flags` are the program's. */
  constructor(context: Context, endpoints: readonly string[], flags: readonly string[] = []) {
    const args = ["--endpoints", endpoints.join(","), "--directory", context.directory, ...flags];
    const child = spawn(programPath("history"), [...args, "--seed", String(context.settings.seed)], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    child.stdin!.on("error", () => {}); // It says why it ended itself.
    context.onEnd(() => {
      child.kill("SIGKILL");
    });
    let output = "";
    child.stdout!.setEncoding("utf8").on("data", (text: string) => output += text);
    this.#child = child;
    this.#end = new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", () => resolve(output));
    });
  }

  /** The process of this member is going to be started again. */
  restarting(member: number): void {
    this.#order(`restart ${member}`);
  }

  fault(text: string): void {
    this.#order(`fault ${text}`);
  }

  /** When all faults have ended. Throws unless the history is flawless. */
  async verdict(): Promise<Verdict> {
    this.#order("stop");
    const output = await within(VERDICT_TIMEOUT_MS, this.#end);
    check(output !== "", "the judge ended without a verdict");
    const verdict = JSON.parse(output) as Verdict;
    check(verdict.failures === undefined, `${verdict.verdict}\n${verdict.failures?.join("\n")}`);
    return verdict;
  }

  #order(line: string): void {
    this.#child.stdin!.write(`${line}\n`);
  }
}
