/** One machine of a site. Its supervisor starts the member again when that exits by itself, as a kubelet does. */
import { MemoryCgroup } from "../../bench/memory_cgroup.ts";
import { delay } from "../../harness/until.ts";
import type { End } from "../../processes/process.ts";
import type { StartOptions } from "../../robustness/pods/deployment.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { patienceMs } from "../patience.ts";
import { LifeEnded } from "../story.ts";
import type { Disk } from "./disk.ts";
import { flagsOf, memorySizeOf } from "./flags.ts";
import { commandOf, mountsOf, type Program } from "./programs.ts";
import type { Site } from "./site.ts";

const RESTART_DELAY_MS = 2000;
/** Kubernetes' default grace period. */
const STOP_MS = 30_000;
const CRASH = /a fault in this program|^panic|Bun has crashed/m;

export function cgroupNameOf(drillId: number, index: number): string {
  return `keelson-drill-${drillId}-${index}`;
}

export class Machine implements Disposable {
  readonly index: number;
  /** The host name. A clone has that of its original. */
  readonly name: string;
  disk: Disk;
  program: Program = "keelson";
  /** With etcd's flags: how the member finds its cluster. */
  clusterFlags: readonly string[] = [];
  /** Counts the starts. */
  run = 0;
  /** The last line of each process that has exited by itself. */
  readonly exits: string[] = [];
  pod: Pod | undefined;
  readonly #site: Site;
  readonly #cgroup: MemoryCgroup | undefined;
  #isWanted = false;

  constructor(site: Site, index: number, name: string, disk: Disk) {
    this.#site = site;
    this.index = index;
    this.name = name;
    this.disk = disk;
    if (site.setup.features.has("memory limit")) {
      this.#cgroup = new MemoryCgroup(memorySizeOf(site.setup), cgroupNameOf(site.context.settings.port, index));
    }
  }

  /** Its name in the story. */
  get label(): string {
    return this.name === this.#site.deployment.nameOf(this.index) ? this.name : `${this.name}-clone`;
  }

  get isRunning(): boolean {
    return this.#isWanted && this.pod?.isRunning === true;
  }

  /** A pod has the disk and the program that the machine has when it is created. It has a new address. */
  async boot(): Promise<Pod> {
    const { deployment, context, story, commonMounts } = this.#site;
    if (story.isClosed) throw new LifeEnded();
    if (this.pod !== undefined) return this.pod;
    const programs = [...context.settings.subject, ...commandOf(this.program, context.settings.subject)];
    const mounts = [...this.disk.mounts, ...mountsOf([...new Set(programs)]), ...commonMounts];
    if (this.#cgroup !== undefined) mounts.push({ source: this.#cgroup.root, target: this.#cgroup.root });
    this.pod = await deployment.createPod(this.index, { hostName: this.name, mounts });
    story.comment(`${this.label} boots at ${this.pod.address} with ${this.disk.name}`);
    return this.pod;
  }

  async start(): Promise<void> {
    await this.boot();
    this.#isWanted = true;
    this.#site.story.command(
      this.label,
      [this.program, ...this.#site.deployment.flagsOf(this.#options()), "&"].join(" "),
    );
    this.#launch();
  }

  /** Ends the process, and keeps the pod. */
  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const { story } = this.#site, pod = this.pod;
    if (!this.#isWanted || pod === undefined) return;
    this.#isWanted = false;
    this.#site.announce();
    story.command(this.label, `kill ${signal === "SIGKILL" ? "-9 " : ""}%1`);
    const timer = setTimeout(() => {
      if (this.program === "keelson") story.violate(3, "a member does not stop", `${this.label} ignores SIGTERM`);
      void pod.stop("SIGKILL");
    }, patienceMs(STOP_MS));
    await pod.stop(signal);
    clearTimeout(timer);
  }

  /** Ends the process and deletes the pod. */
  async shutDown(signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<void> {
    await this.stop(signal);
    this.pod = undefined;
    await this.#site.deployment.stop(this.index);
  }

  /** Runs `action` while the process is suspended. */
  async paused<T>(action: () => Promise<T>): Promise<T> {
    this.pod?.signal("SIGSTOP");
    try {
      return await action();
    } finally {
      this.pod?.signal("SIGCONT");
    }
  }

  /** Its process must have ended. */
  [Symbol.dispose](): void {
    this.#cgroup?.[Symbol.dispose]();
  }

  #options(): StartOptions {
    const { setup, context, extraFlags, memberEnvironment } = this.#site;
    const command = commandOf(this.program, context.settings.subject);
    return {
      command: [...this.#cgroup?.entering ?? [], ...command],
      flags: [...flagsOf(setup, this.program, this.name), ...this.clusterFlags, ...extraFlags],
      environment: { TMPDIR: "/scratch", ...memberEnvironment },
    };
  }

  #launch(): void {
    const run = ++this.run, pod = this.pod!, logStart = pod.log().length;
    void this.#site.deployment.run(this.index, this.#options()).then(async (end) => {
      const isCurrent = () => this.#isWanted && this.run === run && !pod.isDeleted;
      if (!isCurrent()) return;
      this.#site.announce();
      this.#exited(end, pod.log().slice(logStart));
      await delay(RESTART_DELAY_MS);
      if (isCurrent()) this.#launch();
    });
    this.#site.announce();
  }

  #exited({ code, signal }: End, log: string): void {
    const { story } = this.#site, lastLine = log.trim().split("\n").at(-1)!.replace(/^\{.*?"msg":/, "");
    if (lastLine !== this.exits.at(-1)) story.comment(`${this.label} exits with ${code ?? signal}: ${lastLine}`);
    this.exits.push(lastLine);
    if (this.program !== "keelson") return;
    if (this.#cgroup?.hasKilled) story.violate(5, "a member is killed at its memory limit", this.label);
    else if (signal !== null || CRASH.test(log)) story.violate(3, "a member crashes", `${this.label}: ${lastLine}`);
  }
}
