/** Sends a Raft message as a POST request. The peer responds once it has accepted the message. */

import { utf8Text } from "../../base/bytes.ts";
import { PEER_REPLY_SIZE_MAX } from "./limits.ts";
import type { HttpField } from "../../io/net.ts";
import { idText } from "../membership/mod.ts";
import type { PeerContext } from "./context.ts";
import { fieldValue, type HttpBody, HttpError, type HttpPatience, type HttpResponse } from "./http/mod.ts";
import { CLUSTER_ID_FIELD } from "./identity.ts";
import type { Link } from "./link.ts";

/**
 * Text of the 403 that means "you were removed". Two other refusals also use 403: a different member at the peer's old
 * address rejects the message as misaddressed, and etcd refuses a member that forwards a removed member's request. etcd
 * itself treats every 403 as its own removal, and exits.
 */
const REMOVED_TEXT = "from removed member";

export interface Post {
  readonly path: string;
  /** The member that sends the message. */
  readonly from: bigint;
  readonly contentType: string;
  readonly body: HttpBody;
  readonly patience: HttpPatience;
  /** The terms that etcd's log uses for a failure, such as the action "write" and the source "pipeline". */
  readonly action: string;
  readonly source: string;
}

/**
 * Sends a message to a peer in an HTTP POST, and returns whether the peer accepted it. An HTTP failure does not reject:
 * it is recorded in the peer's status, and the peer is reported as unreachable.
 */
export async function post({ context, peerId, picker, status }: Link, post: Post): Promise<boolean> {
  const { path, from, contentType, body, patience, action, source } = post;
  const url = picker.picked;
  const headers: readonly HttpField[] = [["Content-Type", contentType], ...context.fields];
  let reason = "it has no peer URL";
  if (url !== undefined) {
    try {
      const response = await context.client.collect(
        url,
        { method: "POST", path, headers, body, patience },
        PEER_REPLY_SIZE_MAX,
      );
      if (response.status === 204) {
        status.postArrived();
        return true;
      }
      reason = reasonOf(context, peerId, from, response);
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      reason = error.message;
    }
    picker.markUnreachable(url);
  }
  status.postFailed(action, source, reason);
  context.handler.reportUnreachable(peerId);
  return false;
}

function reasonOf(context: PeerContext, peerId: bigint, from: bigint, { status, headers, body }: HttpResponse): string {
  const { identity, complaints, handler } = context;
  const clusterId = fieldValue(headers, CLUSTER_ID_FIELD);
  const text = utf8Text(body).trimEnd();
  if (
    status === 403 && from === identity.id && text.includes(REMOVED_TEXT) && clusterId === idText(identity.clusterId)
  ) {
    handler.reportRemoved();
    return "the member has been permanently removed from the cluster";
  }
  if (status !== 412) return `unexpected http status ${status} (${text})`;
  const fields = {
    "remote-peer-id": idText(peerId),
    "remote-peer-cluster-id": clusterId,
    "local-member-cluster-id": idText(identity.clusterId),
    "error": text,
  };
  if (text === "cluster ID mismatch") {
    complaints.warn(idText(peerId), "request sent was ignored due to cluster ID mismatch", fields);
  } else if (text === "incompatible version") {
    complaints.warn(idText(peerId), "request sent was ignored by peer", fields);
  }
  return text;
}
