/**
 * Serves and fetches the autopilot's reports on the peer port. This works before a member belongs to a cluster. etcd
 * has no such endpoint.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import type { HttpExchange } from "../../io/net.ts";
import { fieldValue, HttpClient, type HttpClientOptions, HttpError, parsePeerUrl } from "./http/mod.ts";
import { reply } from "./reply.ts";

/** The requesting member's ID is appended to this path (frozen). */
const REPORT_PATH = "/keelson/report?from=";
const REPORT_SIZE_MAX = 256 * 1024;

/** Returns this member's report as JSON, for the member `askerId`. */
export type ReportSource = (askerId: string) => string;

/**
 * Responds to a request for the report. Returns false for any other request, and for requests from browsers, which
 * `Routes` then refuses.
 */
export function serveReport(exchange: HttpExchange, source: ReportSource): boolean {
  const { method, path, headers } = exchange;
  if (method !== "GET" || !path.startsWith(REPORT_PATH) || fieldValue(headers, "origin") !== undefined) return false;
  reply(exchange, 200, "application/json", utf8(source(path.slice(REPORT_PATH.length))), []);
  return true;
}

export type ReportResponse = { readonly text: string } | { readonly failure: string };

/** Fetches the reports of peers, and keeps its connections open between requests. */
export class ReportClient {
  readonly #client: HttpClient;

  constructor(options: HttpClientOptions) {
    this.#client = new HttpClient(options);
  }

  /** See `HttpRequest` for `mayBeMisdirected`. */
  async get(peerUrl: string, askerId: string, timeoutMs: number, mayBeMisdirected: boolean): Promise<ReportResponse> {
    const url = parsePeerUrl(peerUrl);
    if (url === undefined) return { failure: "not a peer URL" };
    const patience = { connectMs: timeoutMs, responseMs: timeoutMs, idleMs: timeoutMs, writeMs: timeoutMs };
    const request = { method: "GET", path: REPORT_PATH + askerId, headers: [], patience, mayBeMisdirected } as const;
    try {
      const { status, body } = await this.#client.collect(url, request, REPORT_SIZE_MAX);
      if (status === 200) return { text: utf8Text(body) };
      return { failure: status === 404 ? "it runs without --cluster-peers" : `HTTP status ${status}` };
    } catch (error) {
      // Strip the method and URL from the message, since the caller already names the peer.
      if (error instanceof HttpError) return { failure: error.message.replace(/^GET \S+: /, "") };
      throw error;
    }
  }

  close(): void {
    this.#client.close();
  }
}
