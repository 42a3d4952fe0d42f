/** Why a connection to one endpoint failed, and what to do about it. */

import type { EtcdError } from "../client/mod.ts";
import { speaksTls } from "./endpoint.ts";
import type { ClientSettings } from "./settings.ts";
import { tlsAdvice } from "./tls_advice.ts";

export interface Problem {
  readonly text: string;
  /** The rest of `text` after the endpoint. Set only if `text` begins with the endpoint. */
  readonly detail?: string;
  readonly remedy?: string;
  /**
   * The advice is a guess, because all that is known is that a cleartext connection was closed. A TLS server does that,
   * but so do a port without gRPC and a member in quarantine.
   */
  readonly isGuess?: boolean;
  /** The server closed the connection before it had spoken HTTP/2, as a member does that turns clients away. */
  readonly isClosed?: boolean;
  /** Nothing listens on the port. */
  readonly isRefused?: boolean;
}

const START_ONE = "Start one with `keelson`, or choose another with --endpoints.";

export const USE_CLIENT_PORT = "Pass the member's client port in --endpoints; the default is 2379.";

export function about(endpoint: string, detail: string): Problem {
  return { text: `${endpoint} ${detail}`, detail };
}

/** Returns undefined if the error is not a known failure of the connection. */
export function connectionProblem(error: EtcdError, endpoint: string, { tls }: ClientSettings): Problem | undefined {
  const codes: string[] = [];
  for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) {
    codes.push(cause.message, String((cause as NodeJS.ErrnoException).code ?? ""));
  }
  const text = codes.join(" ");
  const isSecure = speaksTls(endpoint, tls !== undefined);
  if (/NO_APPLICATION_PROTOCOL/.test(text)) {
    const detail =
      "does not offer gRPC: it may be an HTTP-only port (--listen-client-http-urls) or a member's peer port.";
    return { ...about(endpoint, detail), remedy: USE_CLIENT_PORT };
  }
  // TLS can be the cause only if the request is unsent. It is sent once the server has spoken HTTP/2, which proves that
  // TLS is set up right.
  const advice = error.status === "UNAVAILABLE" && error.isUnsent ? tlsAdvice(text, isSecure, tls?.secret) : undefined;
  const isClosed = /ECONNRESET|connection was lost/.test(text);
  if (advice !== undefined) return { text: `TLS with ${endpoint}: ${advice}.`, isGuess: !isSecure, isClosed };
  if (/ENOTFOUND|EAI_AGAIN|getaddrinfo/.test(text)) {
    return { text: `The host name in ${endpoint} cannot be resolved: check --endpoints.` };
  }
  if (/ENOENT/.test(text)) {
    return { text: `There is no socket at ${endpoint}: no member is listening there.`, remedy: START_ONE };
  }
  if (/ECONNREFUSED|Failed to connect/.test(text)) {
    return {
      ...about(endpoint, "refuses connections: no member is listening there."),
      remedy: START_ONE,
      isRefused: true,
    };
  }
  if (error.code === "UNAVAILABLE" && isClosed) {
    return { text: `The connection to ${endpoint} broke during the request: the member may have stopped or crashed.` };
  }
  if (/EHOSTUNREACH|ENETUNREACH/.test(text)) {
    return { text: `There is no route to ${endpoint}: check the network and --endpoints.` };
  }
  return undefined;
}

/** A line for each problem, then each distinct remedy. */
export function adviceText(problems: readonly Problem[]): string {
  const remedies = new Set(problems.flatMap(({ remedy }) => remedy ?? []));
  return [...problems.map(({ text }) => text), ...remedies].join("\n");
}
