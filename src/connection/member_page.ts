/**
 * Fetches a member's HTTP pages. /metrics has data that no RPC returns, and the Date header shows the member's clock.
 */

import { targetOf } from "../client/grpc/mod.ts";
import type { ClientSettings } from "./settings.ts";

/** The timeout for fetching a page. */
const MEMBER_PAGE_MS_MAX = 3000;
/** The maximum length of a page, in characters. */
const MEMBER_PAGE_SIZE_MAX = 16 * 1024 * 1024;

export interface Page {
  readonly text: string;
  /** The member's clock when it responded, to the second. Undefined without a Date header. */
  readonly dateMs: number | undefined;
}

export interface Unread {
  /** What went wrong, in etcdctl's words. */
  readonly problem: string;
  /** The body, if the member responded with an error status. */
  readonly body?: string;
}

/** Reads a metric without labels from the first endpoint. */
export async function readMetric(settings: ClientSettings, name: string): Promise<number | Unread> {
  const page = await readPage(settings, settings.endpoints[0], "/metrics");
  if ("problem" in page) return page;
  const line = page.text.split("\n").find((line) => line.startsWith(`${name} `));
  const value = Number(line?.slice(name.length));
  return line === undefined || Number.isNaN(value) ? { problem: `could not find: ${name}` } : value;
}

export async function readPage(settings: ClientSettings, endpoint: string, path: string): Promise<Page | Unread> {
  const { tls, skipsVerification } = settings;
  const target = targetOf(endpoint, tls ?? (skipsVerification ? {} : undefined));
  const isSecure = target.tls !== undefined;
  const { get } = isSecure ? await import("node:https") : await import("node:http");
  const options = {
    ...tls,
    allowPartialTrustChain: true,
    servername: tls?.serverName,
    // With a cluster secret, offer no ALPN protocol. A client that offers HTTP/1.1 may get the member's public
    // certificate instead of the one from the secret.
    ...tls?.secret && { ALPNProtocols: [] },
    socketPath: target.path,
    rejectUnauthorized: !skipsVerification,
    timeout: MEMBER_PAGE_MS_MAX,
  };
  return await new Promise<Page | Unread>((resolve, reject) => {
    // This throws if the client's certificate or key is unusable.
    const request = get(`${isSecure ? "https" : "http"}://${target.authority}${path}`, options, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (piece: string) => {
        text += piece;
        if (text.length > MEMBER_PAGE_SIZE_MAX) request.destroy(new Error("the page is too long"));
      });
      response.on("end", () => {
        const { date } = response.headers;
        if (response.statusCode !== 200) {
          resolve({ problem: `fetch error: HTTP status ${response.statusCode}`, body: text });
        } else resolve({ text, dateMs: date === undefined ? undefined : Date.parse(date) });
      });
    });
    request.on("timeout", () => request.destroy(new Error("no response")));
    request.on("error", reject);
  }).catch((error: Error) => ({ problem: `fetch error: ${error.message}` }));
}
