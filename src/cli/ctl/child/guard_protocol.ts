/**
 * The messages between `lock` and its guard, as JSON, one per line. The guard's standard input carries orders, so the
 * kernel closes it however `lock` ends. The guard's other standard streams are the command's, and so are
 * the descriptors that `lock` has inherited. Reports use the lowest other one, which the guard gets as its argument.
 */

import type { Inheritance } from "../../../io/system/mod.ts";
import type { Environment, Problem } from "./run_command.ts";

/** The guard does not have the name of `lock`, so that `pkill keelson` does not end both at once. */
export const GUARD_NAME = "lock-guard";

export interface RunOrder {
  readonly kind: "run";
  readonly command: readonly string[];
  readonly environment: Environment;
  /** What `lock` has inherited. The guard has its descriptors under the same numbers. */
  readonly inheritance: Inheritance;
}

export type Order =
  /** The guard is to be the command's parent. It responds with "ready". */
  | { readonly kind: "adopt" }
  /** `key` is the lock's key in hexadecimal. */
  | { readonly kind: "watch"; readonly key: string }
  | RunOrder
  /** `lock` has started the command's first process itself. */
  | { readonly kind: "started"; readonly pid: number }
  /** When to kill the command, by the wall clock, which is the only one that both processes share. */
  | { readonly kind: "deadline"; readonly killMs: number };

export type Report =
  | { readonly kind: "ready" }
  | { readonly kind: "started"; readonly pid: number }
  | { readonly kind: "ended"; readonly problem?: Problem };

/** Escapes Unicode's line separators too, since `readline` ends a line at them. */
export function lineOf(message: Order | Report): string {
  return `${JSON.stringify(message).replaceAll("\u2028", "\\u2028").replaceAll("\u2029", "\\u2029")}\n`;
}
