/** Reports: what a member says of itself on the peer port, also before it belongs to a cluster. etcd has no such path. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import type { HttpExchange } from "../../io/net.ts";
import { fieldValue, HttpClient, type HttpClientOptions, HttpError, parsePeerUrl } from "./http/mod.ts";
import { reply } from "./reply.ts";

/** Frozen. The ID of the member that asks follows. */
const REPORT_PATH = "/keelson/report?from=";
const REPORT_SIZE_MAX = 256 * 1024;

/** Returns JSON, for the member with that ID. */
export type ReportSource = (askerId: string) => string;

/** False: the request is for something else. Browsers are left to the routes, which refuse them. */
export function serveReport(exchange: HttpExchange, source: ReportSource): boolean {
  const { method, path, headers } = exchange;
  if (method !== "GET" || !path.startsWith(REPORT_PATH) || fieldValue(headers, "origin") !== undefined) return false;
  reply(exchange, 200, "application/json", utf8(source(path.slice(REPORT_PATH.length))), []);
  return true;
}

export type ReportResponse = { readonly text: string } | { readonly failure: string };

/** Keeps its connections open between requests. */
export class ReportClient {
  readonly #client: HttpClient;

  constructor(options: HttpClientOptions) {
    this.#client = new HttpClient(options);
  }

  async get(peerUrl: string, askerId: string, timeoutMs: number): Promise<ReportResponse> {
    const url = parsePeerUrl(peerUrl);
    if (url === undefined) return { failure: "not a peer URL" };
    const patience = { connectMs: timeoutMs, responseMs: timeoutMs, idleMs: timeoutMs, stallMs: timeoutMs };
    const request = { method: "GET", path: REPORT_PATH + askerId, headers: [], patience, body: undefined } as const;
    try {
      const { status, body } = await this.#client.collect(url, request, REPORT_SIZE_MAX);
      if (status === 200) return { text: utf8Text(body) };
      return { failure: status === 404 ? "it runs without --cluster-peers" : `HTTP status ${status}` };
    } catch (error) {
      // Without the request, which repeats the URL.
      if (error instanceof HttpError) return { failure: error.message.replace(/^GET \S+: /, "") };
      throw error;
    }
  }

  close(): void {
    this.#client.close();
  }
}
