/** What a case needs from the machine, and the two ways in which providing it can go wrong. */
import { spawnSync } from "node:child_process";

const SETUP_TIMEOUT_MS = 900_000;

export interface Requirement {
  /** Checks, installs or builds it; fast once that is done. Throws a MissingRequirement or a SetupFailure. */
  provide(): void;
}

/** This machine cannot run the case, which is reported as skipped. The message says what is missing. */
export class MissingRequirement extends Error {}

/** A download, an installation or a build of an outside program failed. It says nothing about Keelson. */
export class SetupFailure extends Error {}

/** Set by the CI scripts, so that a test cannot drop out unnoticed. */
export function isSkipForbidden(): boolean {
  return process.env["KEELSON_NO_SKIP"] === "1";
}

export const ROOT_USER: Requirement = {
  provide() {
    if (process.getuid?.() !== 0) throw new MissingRequirement("needs root");
  },
};

export const LINUX: Requirement = {
  provide() {
    if (process.platform !== "linux") throw new MissingRequirement("needs Linux");
  },
};

/** A program that the machine must already have. */
export function onPath(program: string): Requirement {
  return {
    provide() {
      if (Bun.which(program) === null) throw new MissingRequirement(`${program} is not installed`);
    },
  };
}

/** Runs one command of an installation or a build, and returns its standard output. */
export function runSetup([program, ...args]: readonly string[], directory?: string): string {
  onPath(program).provide();
  const { status, signal, error, stdout, stderr } = spawnSync(program, args, {
    cwd: directory,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    timeout: SETUP_TIMEOUT_MS,
    maxBuffer: 64 << 20,
  });
  if (status === 0) return stdout;
  const reason = error?.message ?? `exited with ${status ?? signal}`;
  throw new SetupFailure(`${[program, ...args].join(" ")}: ${reason}\n${stdout ?? ""}${stderr ?? ""}`.trimEnd());
}
