/**
 * One machine of a site. Its supervisor starts the member again when that exits by itself, as a kubelet does. Faults may
 * overlap: the member runs again when the last one has ended.
 */
import { MemoryCgroup } from "../../bench/memory_cgroup.ts";
import { delay } from "../../harness/until.ts";
import type { End } from "../../processes/process.ts";
import type { StartOptions } from "../../robustness/pods/deployment.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { patienceMs } from "../patience.ts";
import { CRASH, LifeEnded } from "../story.ts";
import type { Disk } from "./disk.ts";
import { flagsOf, memorySizeOf } from "./flags.ts";
import { commandOf, mountsOf, type Program } from "./programs.ts";
import type { Site } from "./site.ts";
import { jitExecutable } from "../../runner/mod.ts";

const RESTART_DELAY_MS = 2000;
/** Kubernetes' default grace period. */
const STOP_MS = 30_000;
const CRASH_TEXT = /a fault in this program|^panic|Bun has crashed/m;

export type Signal = "SIGTERM" | "SIGKILL";

export function cgroupNameOf(drillId: number, index: number): string {
  return `keelson-drill-${drillId}-${index}`;
}

export class Machine implements Disposable {
  readonly index: number;
  /** The host name. A clone has that of its original. */
  readonly name: string;
  /** The flags by which a member that does not manage itself finds its cluster. */
  clusterFlags: readonly string[] = [];
  /** Counts the starts. */
  run = 0;
  /** The last line of each process that has exited by itself. */
  readonly exits: string[] = [];
  pod: Pod | undefined;
  readonly #site: Site;
  readonly #cgroup: MemoryCgroup | undefined;
  #disk: Disk;
  #program: Program = "keelson";
  /** True between `start` and `shutDown`. */
  #isInService = false;
  /** Whether the supervisor keeps a process running. */
  #isUp = false;
  /** The numbers of active faults that keep the member down, and that suspend it. */
  #downCount = 0;
  #pauseCount = 0;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(site: Site, index: number, name: string, disk: Disk) {
    this.#site = site;
    this.index = index;
    this.name = name;
    this.#disk = disk;
    if (site.setup.features.has("memory limit")) {
      this.#cgroup = new MemoryCgroup(memorySizeOf(site.setup), cgroupNameOf(site.context.settings.port, index));
    }
  }

  /** Its name in the story. */
  get label(): string {
    return this.name === this.#site.deployment.nameOf(this.index) ? this.name : `${this.name}-clone`;
  }

  get disk(): Disk {
    return this.#disk;
  }

  get program(): Program {
    return this.#program;
  }

  get isRunning(): boolean {
    return this.#isUp && this.pod?.isRunning === true;
  }

  /** For a short step that needs the pod and the volumes to stay as they are. It must not be nested. */
  exclusively<T>(step: () => T | Promise<T>): Promise<T> {
    const result = this.#turn.then(step);
    this.#turn = result.catch(() => {});
    return result;
  }

  /** Returns its pod, which is created if it has none. */
  boot(): Promise<Pod> {
    return this.exclusively(() => this.#createPod());
  }

  /** Puts the machine into service. The member starts as soon as no fault keeps it down. */
  async start(): Promise<void> {
    this.#isInService = true;
    await this.#bringUp();
  }

  /** Takes the machine out of service: ends the process and deletes the pod. */
  async shutDown(signal: Signal = "SIGKILL"): Promise<void> {
    this.#isInService = false;
    await this.#stop(signal);
    await this.refit();
  }

  /** Ends the process, and keeps the member down during `action`. */
  whileDown<T>(signal: Signal, action: () => Promise<T>): Promise<T> {
    return this.#keptDown(() => this.#stop(signal).then(action));
  }

  /**
   * Replaces the disk or the program while the member is down. It also deletes the pod, so that the next one has a new
   * address.
   */
  refit({ disk, program }: { readonly disk?: Disk; readonly program?: Program } = {}): Promise<void> {
    return this.exclusively(async () => {
      await this.#deletePod();
      this.#disk = disk ?? this.#disk;
      this.#program = program ?? this.#program;
    });
  }

  /** Writes that were not synced vanish. */
  losePower(): Promise<void> {
    return this.#keptDown(() =>
      this.exclusively(async () => {
        const { volumes } = this.disk;
        const stopped = this.#stop("SIGKILL");
        for (const volume of volumes) volume.cutPower();
        await stopped;
        await this.#deletePod();
        for (const volume of volumes) await volume.restorePower();
      })
    );
  }

  /** Runs `action` while the process is suspended. */
  async paused<T>(action: () => Promise<T>): Promise<T> {
    this.#site.errors.allow();
    this.#pauseCount++;
    this.pod?.signal("SIGSTOP");
    try {
      return await action();
    } finally {
      if (--this.#pauseCount === 0) this.pod?.signal("SIGCONT");
    }
  }

  /** Its process must have ended. */
  [Symbol.dispose](): void {
    this.#cgroup?.[Symbol.dispose]();
  }

  async #keptDown<T>(action: () => Promise<T>): Promise<T> {
    this.#downCount++;
    const result = await action();
    this.#downCount--;
    await this.#bringUp();
    return result;
  }

  async #createPod(): Promise<Pod> {
    const { deployment, context, story, commonMounts } = this.#site;
    if (story.isClosed) throw new LifeEnded();
    if (this.pod !== undefined) return this.pod;
    const programs = [...context.settings.subject, ...this.#command()];
    const mounts = [...this.disk.mounts, ...mountsOf([...new Set(programs)]), ...commonMounts];
    if (this.#cgroup !== undefined) mounts.push({ source: this.#cgroup.root, target: this.#cgroup.root });
    this.pod = await deployment.createPod(this.index, { hostName: this.name, mounts });
    story.comment(`${this.label} boots at ${this.pod.address} with ${this.disk.name}`);
    return this.pod;
  }

  async #deletePod(): Promise<void> {
    this.pod = undefined;
    await this.#site.deployment.stop(this.index);
  }

  #bringUp(): Promise<void> {
    const { story, deployment, errors } = this.#site;
    const isDue = () => this.#isInService && this.#downCount === 0 && !this.#isUp;
    return this.exclusively(async () => {
      if (isDue()) await this.#createPod();
      if (!isDue()) return;
      errors.allow();
      this.#isUp = true;
      const program = this.#isJit ? "keelson-jit" : this.program;
      story.command(this.label, [program, ...deployment.flagsOf(this.#options()), "&"].join(" "));
      this.#launch();
    });
  }

  /** Ends the process, and keeps the pod. */
  async #stop(signal: Signal): Promise<void> {
    const { story, errors } = this.#site;
    const pod = this.pod;
    // Another fault has begun to stop it.
    if (pod === undefined || !this.#isUp) return void await (signal === "SIGKILL" ? pod?.stop(signal) : pod?.end);
    errors.allow();
    this.#isUp = false;
    this.#site.announce();
    story.command(this.label, `kill ${signal === "SIGKILL" ? "-9 " : ""}%1`);
    const timer = setTimeout(() => {
      if (this.program === "keelson") story.violate(3, "a member does not stop", `${this.label} ignores SIGTERM`);
      void pod.stop("SIGKILL");
    }, patienceMs(STOP_MS));
    await pod.stop(signal);
    clearTimeout(timer);
  }

  /** The JIT build is no guest: every invariant holds for it too. */
  get #isJit(): boolean {
    return this.program === "keelson" && this.#site.setup.features.has("JIT members") && this.index % 2 === 1;
  }

  #command(): readonly string[] {
    return this.#isJit ? [jitExecutable()] : commandOf(this.program, this.#site.context.settings.subject);
  }

  #options(): StartOptions {
    const { setup, extraFlags, memberEnvironment } = this.#site;
    return {
      command: [...this.#cgroup?.entering ?? [], ...this.#command()],
      flags: [...flagsOf(setup, this.program, this.name), ...this.clusterFlags, ...extraFlags],
      environment: { TMPDIR: "/scratch", ...memberEnvironment },
    };
  }

  #launch(): void {
    const run = ++this.run;
    const pod = this.pod!;
    const logStart = pod.log().length;
    void this.#site.deployment.run(this.index, this.#options()).then(async (end) => {
      const isCurrent = () => this.#isUp && this.run === run && !pod.isDeleted;
      if (!isCurrent()) return;
      this.#site.announce();
      this.#exited(end, pod.log().slice(logStart));
      await delay(RESTART_DELAY_MS);
      await this.exclusively(() => isCurrent() && this.#launch());
    });
    this.#site.announce();
  }

  #exited({ code, signal }: End, log: string): void {
    const { story } = this.#site;
    const lastLine = log.trim().split("\n").at(-1)!.replace(/^\{.*?"msg":/, "");
    if (lastLine !== this.exits.at(-1)) story.comment(`${this.label} exits with ${code ?? signal}: ${lastLine}`);
    this.exits.push(lastLine);
    this.#site.errors.judge("a member", { text: `${this.label} exits: ${lastLine}`, ageMs: 0 });
    if (this.program !== "keelson") return;
    if (this.#cgroup?.hasKilled) story.violate(5, "a member is killed at its memory limit", this.label);
    else if (signal !== null || CRASH_TEXT.test(log)) story.violate(3, CRASH, `${this.label}: ${lastLine}`);
  }
}
