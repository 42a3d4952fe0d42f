/** Runs main.ts from one verification to the next, each time with keys of its own. */
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { DOMAIN } from "../../robustness/pods/deployment.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import type { Failure } from "../invariants/errors.ts";
import { patienceMs } from "../patience.ts";
import { mountsOf } from "../site/programs.ts";
import type { Site } from "../site/site.ts";
import { CRASH, type Violation } from "../story.ts";

/** The time limit for the first round, and for the last one. */
const ROUND_MS = 60_000;

export type Transport = "gRPC" | "Connect";

export interface Settings {
  readonly endpoints: readonly string[];
  readonly transports: readonly Transport[];
  readonly prefix: string;
  readonly hasUsers: boolean;
  /** Undefined: no TLS. */
  readonly caFile: string | undefined;
}

export interface Report {
  readonly hasStarted?: true;
  readonly failure?: Failure;
  readonly violation?: Violation;
}

export class Application {
  readonly #site: Site;
  #pod: Pod | undefined;
  #runCount = 0;
  #run: { readonly child: ChildProcess; readonly end: Promise<void> } | undefined;

  constructor(site: Site) {
    this.#site = site;
    site.context.onEnd(() => this.abandon());
  }

  /** Resolves after its first requests. */
  async start(): Promise<void> {
    const { deployment: { network, config }, commonMounts, memberEnvironment, story, errors } = this.#site;
    const mounts = [{ source: config, target: "/config" }, ...commonMounts, ...mountsOf([process.execPath])];
    this.#pod ??= await network.createPod({ name: "application", search: [DOMAIN], mounts });
    const command = [process.execPath, join(import.meta.dirname, "main.ts"), JSON.stringify(this.#nextSettings())];
    const started = Promise.withResolvers<void>();
    let child!: ChildProcess;
    const options = { environment: memberEnvironment, timeoutMs: 0, onStart: (given: ChildProcess) => child = given };
    const end = this.#pod.exec(command, options).then(({ code, errors }) => {
      if (code !== 0 && this.#run?.child === child) story.violate(3, CRASH, `the TypeScript client: ${errors}`);
    });
    this.#run = { child, end };
    createInterface({ input: child.stdout! }).on("line", (line) => {
      const { hasStarted, failure, violation } = JSON.parse(line) as Report;
      if (this.#run?.child !== child) return;
      if (hasStarted) started.resolve();
      if (failure !== undefined) errors.judge("the TypeScript client", failure);
      if (violation !== undefined) story.violate(violation.invariant, violation.kind, violation.text);
    });
    await this.#await(Promise.race([started.promise, end]));
  }

  /** The cluster must be whole. */
  async finish(): Promise<void> {
    if (this.#run === undefined) return;
    this.#run.child.kill("SIGTERM");
    await this.#await(this.#run.end);
    this.#run = undefined;
  }

  /** Call this before the application's keys or its CA become invalid. */
  abandon(): void {
    this.#run?.child.kill("SIGKILL");
    this.#run = undefined;
  }

  #nextSettings(): Settings {
    const { setup: { features }, members } = this.#site;
    return {
      endpoints: this.#site.endpointsOf(members).split(","),
      transports: features.has("etcd member") ? ["gRPC"] : ["gRPC", "Connect"],
      prefix: `/typescript/${this.#runCount++}/`,
      hasUsers: features.has("users"),
      caFile: features.has("secret") ? "/config/ca.crt" : undefined,
    };
  }

  async #await(progress: Promise<void>): Promise<void> {
    const timer = setTimeout(() => {
      this.#site.story.violate(3, "the TypeScript client does not recover", "its requests fail, or its watch is stuck");
      this.abandon();
    }, patienceMs(ROUND_MS));
    await progress;
    clearTimeout(timer);
  }
}
