/** Parses listen addresses, and words listen errors, as Go's net package does. */

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Parses "host:port" or "[::1]:port", or returns undefined. An empty host means all local addresses. */
export function addressOf(text: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]*)):(\d{1,5})$/.exec(text);
  if (match === null || Number(match[3]) > 65_535) return undefined;
  return { host: match[1] ?? (match[2] || "::"), port: Number(match[3]) };
}

/** Returns the host and port of a URL. Text that is not a URL is returned unchanged. */
export function withoutScheme(text: string): string {
  return /^[a-z][a-z0-9+.-]*:\/\/([^/?#]+)/i.exec(text)?.[1] ?? text;
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "bind: address already in use",
  EACCES: "bind: permission denied",
  EADDRNOTAVAIL: "bind: cannot assign requested address",
  ENOTFOUND: "no such host",
};

/** Formats a failure to listen on the address `text` as Go does: "listen tcp ADDRESS: REASON". */
export function listenProblem(text: string, error: Error & { readonly code?: string }): string {
  return `listen tcp ${text}: ${REASONS[error.code ?? ""] ?? error.message}`;
}
