/**
 * Builds the message for a failed call. The first line is what etcdctl prints. If that says little, further lines say
 * which layer failed and what to do next.
 */

import { isEtcdText } from "../base/errors/texts.ts";
import type { Privilege } from "../base/privileges.ts";
import { goName } from "../base/text/go_syntax.ts";
import type { EtcdError } from "../client/mod.ts";
import { adviceText, connectionProblem, type Problem } from "./connection_problem.ts";
import { diagnose } from "./diagnosis.ts";
import { privilegeRemedy } from "./privilege_remedy.ts";
import { explanationOf } from "./remedies/mod.ts";
import type { ClientSettings } from "./settings.ts";

export async function errorText(error: EtcdError, settings: ClientSettings, privilege?: Privilege): Promise<string> {
  if (privilege !== undefined && error.reason === "PERMISSION_DENIED") {
    return adviceText([{ text: firstLine(error), remedy: await privilegeRemedy(privilege, settings) }]);
  }
  return adviceText(await problemsOf(error, settings));
}

export function firstLine(error: EtcdError): string {
  if (isEtcdText(error.message)) return error.message;
  if (error.status === "DEADLINE_EXCEEDED" || error.isUnsent) return "context deadline exceeded";
  return `rpc error: code = ${goName(error.status)} desc = ${error.message}`;
}

/** Returns the error as the first problem, followed by each endpoint's problem if the error alone says too little. */
export async function problemsOf(error: EtcdError, settings: ClientSettings): Promise<Problem[]> {
  const { endpoints } = settings;
  const text = firstLine(error);
  const isTimeout = error.status === "DEADLINE_EXCEEDED";
  const diagnosed = async () => [{ text }, ...await diagnose(settings)];
  // After a learner's refusal the client has tried the other endpoints too, so report why those have failed.
  if (error.reason === "RPC_NOT_SUPPORTED_FOR_LEARNER" && endpoints.length > 1) return await diagnosed();
  // Skip the generic remedy for a timeout, because probing the endpoints below gives more specific advice.
  const remedy = isTimeout && !isEtcdText(error.message) ? undefined : explanationOf(error)?.remedy;
  if (remedy !== undefined) return [{ text, remedy }];
  // Probe the endpoints, because a single error does not show the state of each one.
  if (isTimeout || (error.isUnsent && endpoints.length > 1)) return await diagnosed();
  const problem = endpoints.length > 1 ? undefined : connectionProblem(error, endpoints[0], settings);
  return problem?.isGuess || problem?.isClosed ? await diagnosed() : [{ text }, ...problem ? [problem] : []];
}
