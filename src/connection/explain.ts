/** Explains failed requests. The code that does so (error_text.ts) is loaded only when a request fails. */

import type { Privilege } from "../base/privileges.ts";
import type { EtcdError } from "../client/mod.ts";
import type { Problem } from "./connection_problem.ts";
import type { ClientSettings } from "./settings.ts";

/**
 * Returns etcdctl's error line, followed by the cause at each endpoint and a remedy. It may probe the endpoints.
 * `privilege` is what the failed call requires, if no permission for keys can replace it.
 */
export async function explain(error: EtcdError, settings: ClientSettings, privilege?: Privilege): Promise<string> {
  return (await import("./error_text.ts")).errorText(error, settings, privilege);
}

/** Returns only the error line that etcdctl would print. */
export async function headline(error: EtcdError): Promise<string> {
  return (await import("./error_text.ts")).firstLine(error);
}

/** Returns the same explanation as `explain`, as a list of problems. */
export async function problemsOf(error: EtcdError, settings: ClientSettings): Promise<Problem[]> {
  return (await import("./error_text.ts")).problemsOf(error, settings);
}

/** Applies `change` to the first line of `text`, and keeps the other lines. */
export function withFirstLine(text: string, change: (first: string) => string): string {
  const [first, ...rest] = text.split("\n");
  return [change(first), ...rest].join("\n");
}
