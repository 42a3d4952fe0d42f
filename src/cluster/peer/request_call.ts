/** Sends a `PeerRequest` over HTTP and returns the response. */

import { type Clock, within } from "../../io/clock.ts";
import type { HttpField } from "../../io/net.ts";
import { idFromText } from "../membership/mod.ts";
import {
  fieldValue,
  HttpClient,
  type HttpClientOptions,
  HttpError,
  type HttpResponse,
  parsePeerUrl,
  type PeerUrl,
} from "./http/mod.ts";
import type { AskUrl, PeerRequest, PeerResponse } from "./transport.ts";

/** The maximum size of a response body. A larger one counts as no response. */
const PEER_RESPONSE_SIZE_MAX = 64 * 1024 * 1024;

export interface RequestCall {
  readonly client: HttpClient;
  readonly clock: Clock;
  /** The peer's URLs, tried in order. A POST goes to the next one only if the previous one cannot have received it. */
  readonly urls: readonly PeerUrl[];
  readonly request: PeerRequest;
  /** Header fields besides the content type. */
  readonly fields: readonly HttpField[];
  readonly timeoutMs: number;
  /**
   * The minimum timeout of the HTTP connection. A response that comes after `timeoutMs` is of no use, but dropping its
   * connection would make the next attempt pay for a TLS handshake too.
   */
  readonly patienceMsMin?: number;
}

/**
 * Sends a request to a peer, trying its URLs in order. Resolves with the response, or with undefined after HTTP
 * failures or a timeout. It may take longer than `timeoutMs`.
 */
export async function callRequest(call: RequestCall): Promise<PeerResponse | undefined> {
  const deadlineMs = call.clock.monotonicMs() + call.timeoutMs;
  const { client, clock, urls, request: { method, path, contentType, body, authorization }, fields } = call;
  const headers = [...fields];
  if (contentType !== "") headers.push(["Content-Type", contentType]);
  if (authorization !== undefined) headers.push(["Authorization", authorization]);
  for (const url of urls) {
    const leftMs = deadlineMs - clock.monotonicMs();
    if (leftMs <= 0) return undefined;
    const ms = Math.max(leftMs, call.patienceMsMin ?? 0);
    const patience = { connectMs: ms, responseMs: ms, idleMs: ms, writeMs: ms };
    // etcd reads the request to /members/hashkv from the body of a GET.
    const request = { method, path, headers, patience, body: method === "POST" || body.length > 0 ? body : undefined };
    try {
      return responseOf(await client.collect(url, request, PEER_RESPONSE_SIZE_MAX));
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      // The peer may have executed the request, so a retry could execute it twice.
      if (method === "POST" && !error.isUnsent) return undefined;
    }
  }
  return undefined;
}

function responseOf({ status, headers, body }: HttpResponse): PeerResponse {
  const contentType = fieldValue(headers, "content-type") ?? "";
  const clusterId = idFromText(fieldValue(headers, "x-etcd-cluster-id") ?? "");
  return { status, contentType, body, clusterId };
}

/** Asks peers by URL, before this member belongs to a cluster. */
export function urlAsker(options: HttpClientOptions): AskUrl {
  return async (peerUrl, request, timeoutMs) => {
    const url = parsePeerUrl(peerUrl);
    if (url === undefined) return undefined;
    const client = new HttpClient(options);
    try {
      const { clock } = options;
      return await within(
        clock,
        timeoutMs,
        callRequest({ client, clock, urls: [url], request, fields: [], timeoutMs }),
      );
    } finally {
      client.close();
    }
  };
}
