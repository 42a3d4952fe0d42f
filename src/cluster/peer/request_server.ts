import type { HttpExchange, HttpField } from "../../io/net.ts";
import type { Bodies } from "./bodies.ts";
import type { PeerContext } from "./context.ts";
import { fieldValue } from "./http/mod.ts";
import { CLUSTER_ID_FIELD } from "./identity.ts";
import { reply, replyText } from "./reply.ts";

/** The maximum size of a request body (etcd's value); a larger one is rejected with 413. */
const PEER_REQUEST_SIZE_MAX = 64 * 1024;

/** Passes a request to the member, and sends its response. `fields` are response headers that name the cluster. */
export function serveRequest(
  context: PeerContext,
  exchange: HttpExchange,
  bodies: Bodies,
  fields: readonly HttpField[],
): void {
  const { method, headers, path } = exchange;
  if (method !== "GET" && method !== "POST") {
    return replyText(exchange, 405, "Method Not Allowed", [...fields, ["allow", "GET, POST"]]);
  }
  const clusterId = fieldValue(headers, CLUSTER_ID_FIELD);
  if (clusterId !== undefined && clusterId !== fieldValue(fields, CLUSTER_ID_FIELD)) {
    return replyText(exchange, 412, "cluster ID mismatch", fields);
  }
  const contentType = fieldValue(headers, "content-type") ?? "";
  const authorization = fieldValue(headers, "authorization");
  bodies.gather(exchange, PEER_REQUEST_SIZE_MAX, (body) => {
    if (body === "too large") return replyText(exchange, 413, "request body too large", fields);
    if (body === "no room") return replyText(exchange, 503, "too many requests at once", fields);
    void context.handler.respond({ method, path, contentType, body, authorization }).then((response) => {
      reply(exchange, response.status, response.contentType, response.body, fields);
    });
  });
}
