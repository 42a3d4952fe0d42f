/** The text of a failed request. What makes it is loaded only when one fails. */

import type { EtcdError } from "../client/mod.ts";
import type { Problem } from "./connection_problem.ts";
import type { ClientSettings } from "./settings.ts";

/** etcdctl's line; below it which layer failed at which endpoint, and what to do. It may probe the endpoints for that. */
export async function explain(error: EtcdError, settings: ClientSettings): Promise<string> {
  return (await import("./error_text.ts")).errorText(error, settings);
}

/** etcdctl's line alone. */
export async function headline(error: EtcdError): Promise<string> {
  return (await import("./error_text.ts")).firstLine(error);
}

/** The parts of that explanation. */
export async function problemsOf(error: EtcdError, settings: ClientSettings): Promise<Problem[]> {
  return (await import("./error_text.ts")).problemsOf(error, settings);
}

/** The text with another first line; what explains it stays below. */
export function withFirstLine(text: string, change: (first: string) => string): string {
  const [first, ...rest] = text.split("\n");
  return [change(first), ...rest].join("\n");
}
