/** The person who runs the subject's commands, from a machine of their own or on a member's. */
import type { ChildProcess } from "node:child_process";
import { FAULT_TEXT } from "../../harness/fault_texts.ts";
import { delay } from "../../harness/until.ts";
import { DOMAIN, SECRET_FILE } from "../../robustness/pods/deployment.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { Deadline, patienceMs } from "../patience.ts";
import { CRASH, LifeEnded } from "../story.ts";
import { OUTAGE_MS } from "../workload.ts";
import type { Machine } from "./machine.ts";
import { mountsOf } from "./programs.ts";
import type { Site } from "./site.ts";

const COMMAND_MS = 90_000;
const CALL_MS = 10_000;
const RETRY_MS = 1000;

export interface Outcome {
  /** Null: a signal ended it. */
  readonly code: number | null;
  /** Standard output, then standard error. */
  readonly text: string;
}

export interface Interruption {
  readonly signal: "SIGINT" | "SIGKILL";
  /** The delay begins when the output matches. Default: at the start. */
  readonly after?: RegExp;
  readonly delayMs: number;
}

export interface RunOptions {
  readonly interruption?: Interruption;
  /** Called for each part of the output, with all of it so far. */
  readonly onOutput?: (text: string) => void;
  /** The failures that it may have even in a whole cluster. */
  readonly mayFail?: RegExp;
  /** Default: all members. */
  readonly endpoints?: readonly Machine[];
  /** The story shows neither the command nor its output. */
  readonly isQuiet?: boolean;
}

export class Operator {
  /** Whether commands need root's password. */
  needsLogin = false;
  readonly #site: Site;
  readonly #pod: Pod;

  static async create(site: Site): Promise<Operator> {
    const { deployment: { network, config, backup }, context, commonMounts } = site;
    const mounts = [
      ...[{ source: config, target: "/config" }, { source: backup, target: "/backup" }],
      ...[...commonMounts, ...mountsOf(context.settings.subject)],
    ];
    return new Operator(site, await network.createPod({ name: "operator", search: [DOMAIN], mounts }));
  }

  private constructor(site: Site, pod: Pod) {
    this.#site = site;
    this.#pod = pod;
  }

  /** A command that connects to the cluster. The connection is in variables, so a line that it prints can be run as it is. */
  run(args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
    const { deployment, members } = this.#site;
    return this.#execute("operator", this.#pod, args, options, {
      ETCDCTL_ENDPOINTS: this.#site.endpointsOf(options.endpoints ?? members),
      ETCDCTL_COMMAND_TIMEOUT: `${patienceMs(CALL_MS)}ms`,
      ETCDCTL_DIAL_TIMEOUT: `${patienceMs(CALL_MS / 5)}ms`,
      ...deployment.isPlaintext ? {} : { KEELSON_SECRET_FILE: SECRET_FILE },
      ...this.needsLogin ? { ETCDCTL_USER: "root:root" } : {},
    });
  }

  /** Repeats a command until it succeeds, or its output matches `isDone`. */
  async insist(args: readonly string[], isDone?: RegExp, options: RunOptions = {}): Promise<Outcome> {
    for (const deadline = new Deadline(OUTAGE_MS);; await delay(RETRY_MS)) {
      const outcome = await this.run(args, { mayFail: isDone, ...options });
      if (outcome.code === 0 || isDone?.test(outcome.text)) return outcome;
      if (deadline.isOver) this.#site.story.abort(3, `\`${args[0]} ${args[1]}\` keeps failing`, outcome.text);
    }
  }

  /** A command that works on the files of a machine whose member is stopped. */
  async runOn(machine: Machine, args: readonly string[], options: RunOptions = {}): Promise<Outcome> {
    return await this.#execute(machine.label, await machine.boot(), args, options, {});
  }

  async #execute(
    where: string,
    pod: Pod,
    args: readonly string[],
    { interruption, onOutput, isQuiet, endpoints, mayFail }: RunOptions,
    environment: Record<string, string>,
  ): Promise<Outcome> {
    const { story, context } = this.#site;
    const timeoutMs = patienceMs(COMMAND_MS);
    const beganMs = performance.now();
    if (story.isClosed) throw new LifeEnded();
    const shown = ["keelson", ...args, ...endpoints ? [`--endpoints=${this.#site.endpointsOf(endpoints)}`] : []];
    if (!isQuiet) story.command(where, shown);
    let isInterrupted = () => false;
    const onStart = (child: ChildProcess) => {
      isInterrupted = () => child.killed;
      if (interruption !== undefined) this.#interrupt(child, interruption);
      if (onOutput !== undefined) follow(child, onOutput);
    };
    const { code, output, errors } = await pod.exec([...context.settings.subject, ...args], {
      environment: { TMPDIR: "/scratch", ...environment },
      timeoutMs,
      onStart,
    });
    const text = output + errors.replace(/^\{"level":"info".*\n/gm, "");
    if (!isQuiet) story.comment(code === 0 ? text : `${text}\n(${args[0]}: exit status ${code})`);
    if (FAULT_TEXT.test(errors)) story.violate(4, CRASH, `${shown.join(" ")}: ${errors}`);
    const ageMs = performance.now() - beganMs;
    if (ageMs >= timeoutMs) story.violate(4, "a command hangs", shown.join(" "));
    else if (code !== 0 && !isInterrupted() && !mayFail?.test(text)) {
      this.#site.errors.judge("a command", { text: `${shown.join(" ")}: ${text}`, ageMs });
    }
    return { code, text };
  }

  #interrupt(child: ChildProcess, { signal, after, delayMs }: Interruption): void {
    let isArmed = false;
    follow(child, (text) => {
      if (isArmed || after?.test(text) === false) return;
      isArmed = true;
      setTimeout(() => child.kill(signal) && this.#site.story.comment(`the operator sends it ${signal}`), delayMs);
    });
  }
}

function follow(child: ChildProcess, look: (text: string) => void): void {
  let text = "";
  for (const stream of [child.stdout!, child.stderr!]) stream.on("data", (more) => look(text += more));
  look(text);
}
