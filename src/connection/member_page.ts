/**
 * Fetches a member's HTTP pages. /metrics has data that no RPC returns, and the Date header shows the member's clock.
 */

import type { IncomingMessage, RequestOptions } from "node:http";
import { asConditions, type Condition } from "../base/conditions/condition.ts";
import { fromReadiness } from "../base/conditions/older_texts.ts";
import { parseObject } from "../base/text/json_text.ts";
import { EtcdError } from "../client/mod.ts";
import { targetOf } from "../client/grpc/mod.ts";
import type { ClientSettings } from "./settings.ts";

/** The timeout for fetching a page. */
const MEMBER_PAGE_MS_MAX = 3000;
/** The maximum length of a page, in characters. */
const MEMBER_PAGE_SIZE_MAX = 16 * 1024 * 1024;
/**
 * The path of the readiness report, without the check that would wait for a quorum. etcd and earlier Keelson releases
 * ignore `format=json`.
 */
const QUICK_REPORT = "/readyz?verbose&exclude=linearizable_read&format=json";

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
  try {
    const response = await send(settings, endpoint, { path, timeout: MEMBER_PAGE_MS_MAX });
    let text = "";
    for await (const piece of response.setEncoding("utf8")) {
      if ((text += piece).length > MEMBER_PAGE_SIZE_MAX) throw new Error("the page is too long");
    }
    const { statusCode, headers: { date } } = response;
    if (statusCode !== 200) return { problem: `fetch error: HTTP status ${statusCode}`, body: text };
    return { text, dateMs: date === undefined ? undefined : Date.parse(date) };
  } catch (error) {
    if (error instanceof EtcdError) throw error;
    return { problem: `fetch error: ${(error as Error).message}` };
  }
}

/**
 * Reads a member's conditions from /readyz, which needs no login and works before the member serves. Only a serving
 * member that is newer than 0.3.0 also reports its ID.
 */
export async function readConditions(
  endpoint: string,
  settings: ClientSettings,
): Promise<{ memberId?: unknown; conditions: Condition[] }> {
  const page = await readPage(settings, endpoint, QUICK_REPORT);
  const body = "problem" in page ? page.body ?? "" : page.text, report = parseObject(body);
  return { memberId: report?.memberId, conditions: asConditions(report?.conditions) ?? fromReadiness(body) };
}

/** Sends an HTTP/1.1 request with the command's TLS settings. Rejects if no response begins. */
export async function send(
  { tls, skipsVerification }: ClientSettings,
  endpoint: string,
  { path, body, ...options }: RequestOptions & { readonly body?: unknown },
): Promise<IncomingMessage> {
  const target = targetOf(endpoint, tls ?? (skipsVerification ? {} : undefined));
  const isSecure = target.tls !== undefined;
  const { request } = isSecure ? await import("node:https") : await import("node:http");
  const connection = {
    ...tls,
    allowPartialTrustChain: true,
    servername: tls?.serverName,
    // With a cluster secret, offer no ALPN protocol. A client that offers HTTP/1.1 may get the member's public
    // certificate instead of the one from the secret.
    ...tls?.secret && { ALPNProtocols: [] },
    socketPath: target.path,
    rejectUnauthorized: !skipsVerification,
  };
  return await new Promise((resolve, reject) => {
    // This throws if the client's certificate or key is unusable.
    const sent = request(
      `http${isSecure ? "s" : ""}://${target.authority}${path}`,
      { ...connection, ...options },
      resolve,
    );
    sent.on("timeout", () => sent.destroy(new Error("no response"))).on("error", reject).end(body);
  });
}
