import { ask } from "../../support.ts";
import type { GatewayRequest } from "./requests.ts";

/** The parts of a response that are compared. */
export interface GatewayAnswer {
  readonly status: number;
  readonly type: string | undefined;
  readonly location?: string;
  readonly body: string;
}

export async function gatewayAnswer(url: string, request: GatewayRequest): Promise<GatewayAnswer> {
  const { method = "POST", headers, body, lines } = request;
  const answer = await ask(url, request.path, { method, headers, body, lines });
  const { location } = answer.headers;
  return {
    status: answer.status,
    type: answer.headers["content-type"] as string | undefined,
    ...(location === undefined ? {} : { location: location as string }),
    body: canonical(answer.body),
  };
}

/**
 * Removes what differs between servers: the cluster ID, member ID and term, and two spaces that protojson deliberately
 * varies between builds, after a comma and after "proto:".
 */
function canonical(body: string): string {
  return body
    .replace(/"(cluster_id|member_id|ID)":"\d{15,}"/g, '"$1":"#"')
    .replace(/"raft_term":"\d+"/g, '"raft_term":"#"')
    .replace(/(peerURLs|clientURLs)":\[[^\]]*\]/g, '$1":[]')
    .replace(/("|\d|e|\}|\]), (?=["{\[\dtf])/g, "$1,")
    .replaceAll("proto:\u00a0", "proto: ");
}
