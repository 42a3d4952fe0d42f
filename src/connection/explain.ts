/** The text of a failed request. What makes it is loaded only when one fails. */

import type { EtcdError } from "../client/mod.ts";
import type { ClientSettings } from "./settings.ts";

/** etcdctl's line; below it which layer failed at which endpoint, and what to do. It may probe the endpoints for that. */
export async function explain(error: EtcdError, settings: ClientSettings): Promise<string> {
  return (await import("./error_text.ts")).errorText(error, settings);
}

/** etcdctl's line alone. */
export async function headline(error: EtcdError): Promise<string> {
  return (await import("./error_text.ts")).firstLine(error);
}

/** If the error is due to a cluster without a leader: what is known of it, and what to do. */
export async function explainLostLeader(error: EtcdError, settings: ClientSettings): Promise<string | undefined> {
  if (error.status !== "DEADLINE_EXCEEDED" && (error.status !== "UNAVAILABLE" || error.isUnsent)) return undefined;
  const { text, isLeaderless } = await (await import("./diagnosis.ts")).diagnose(settings);
  return isLeaderless ? text : undefined;
}

/** The text with another first line; what explains it stays below. */
export function withFirstLine(text: string, change: (first: string) => string): string {
  const [first, ...rest] = text.split("\n");
  return [change(first), ...rest].join("\n");
}
