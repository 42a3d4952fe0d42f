/** Routes requests on the peer port and decides who may make them, with etcd's codes and texts. */

import { utf8 } from "../../base/bytes.ts";
import { timestampOf } from "../../base/text/time_text.ts";
import { PEER_LOGGED_TEXT_MAX, PEER_MESSAGE_SIZE_MAX } from "./limits.ts";
import type { BackgroundCompression } from "../../io/compression.ts";
import type { HttpExchange, HttpField } from "../../io/net.ts";
import { idFromText, idText } from "../membership/mod.ts";
import type { Message } from "../raft/mod.ts";
import { serveRequest } from "./request_server.ts";
import { Bodies } from "./bodies.ts";
import { decodeMessage } from "./codec/mod.ts";
import type { PeerContext } from "./context.ts";
import { FENCE_FIELD, FENCED_PROPOSAL_PATH } from "./fence.ts";
import { REVOCATION_FIELD } from "./revocation_field.ts";
import { fieldValue } from "./http/mod.ts";
import {
  CLUSTER_ID_FIELD,
  incompatibility,
  isCredible,
  PEER_URLS_FIELD,
  RAFT_TO_FIELD,
  SERVER_FROM_FIELD,
  SERVER_VERSION_FIELD,
} from "./identity.ts";
import type { Peer } from "./peer.ts";
import { PROBING_PATH } from "./prober.ts";
import type { Remotes } from "./remotes.ts";
import { reply, replyText } from "./reply.ts";
import {
  COMPRESSED_SNAPSHOT_PATH,
  SNAPSHOT_ENCODING,
  SNAPSHOT_ENCODING_FIELD,
  SNAPSHOT_PATH,
} from "./snapshots/encoding.ts";
import { receiveSnapshot } from "./snapshots/intake.ts";
import { STREAM_KINDS } from "./stream_kind.ts";

const PIPELINE_PATH = "/raft";
const STREAM_PATH = "/raft/stream/";

export interface RoutesParts {
  readonly context: PeerContext;
  readonly peers: ReadonlyMap<bigint, Peer>;
  readonly remotes: Remotes;
}

export class Routes {
  readonly #context: PeerContext;
  readonly #peers: ReadonlyMap<bigint, Peer>;
  readonly #remotes: Remotes;
  readonly #fields: readonly HttpField[];
  readonly #bodies = new Bodies();

  constructor({ context, peers, remotes }: RoutesParts) {
    this.#context = context;
    this.#peers = peers;
    this.#remotes = remotes;
    this.#fields = [[CLUSTER_ID_FIELD, idText(context.identity.clusterId)]];
  }

  /** Routes a request on the peer port to the handler for its path. Refuses requests with an Origin header. */
  handle(exchange: HttpExchange): void {
    // Only browsers send an origin. Some requests need no identity, so a web page could otherwise send them.
    if (fieldValue(exchange.headers, "origin") !== undefined) {
      return replyText(exchange, 403, "the peer port does not serve browsers");
    }
    const path = exchange.path.split("?", 1)[0];
    const { compression } = this.#context;
    if (path === PIPELINE_PATH || path === FENCED_PROPOSAL_PATH) this.#takeMessage(exchange);
    else if (path.startsWith(STREAM_PATH)) this.#openStream(exchange, path);
    else if (path === SNAPSHOT_PATH) this.#takeSnapshot(exchange, undefined);
    else if (path === COMPRESSED_SNAPSHOT_PATH && compression !== undefined) this.#takeSnapshot(exchange, compression);
    else if (path === PROBING_PATH) this.#tellTime(exchange);
    else if (path === "*") replyText(exchange, exchange.method === "OPTIONS" ? 200 : 400, "");
    else if (path.startsWith("/raft/")) replyText(exchange, 404, "404 page not found");
    else serveRequest(this.#context, exchange, this.#bodies, this.#fields);
  }

  #tellTime(exchange: HttpExchange): void {
    const body = utf8(`{"OK":true,"Now":"${timestampOf(this.#context.clock.wallMs())}"}\n`);
    const decompresses = this.#context.compression !== undefined &&
      fieldValue(exchange.headers, SNAPSHOT_ENCODING_FIELD) === SNAPSHOT_ENCODING;
    const fields: HttpField[] = decompresses ? [[SNAPSHOT_ENCODING_FIELD, SNAPSHOT_ENCODING]] : [];
    reply(exchange, 200, "text/plain; charset=utf-8", body, fields);
  }

  #openStream(exchange: HttpExchange, path: string): void {
    const { identity, handler, complaints } = this.#context;
    if (!this.#requireMethod(exchange, "GET")) return;
    const fields: readonly HttpField[] = [[SERVER_VERSION_FIELD, identity.version], ...this.#fields];
    if (!this.#requireCompatible(exchange, fields)) return;
    const end = path.lastIndexOf("/") + 1;
    const kind = STREAM_KINDS.find((kind) => kind.path === path.slice(0, end));
    if (kind === undefined) return replyText(exchange, 404, "invalid path", fields);
    const from = idFromText(path.slice(end));
    if (from === undefined) return replyText(exchange, 404, "invalid from", fields);
    const logFields = { "local-member-id": idText(identity.id), "remote-peer-id-from": idText(from) };
    if (handler.isRemoved(from)) {
      complaints.warn(idText(from), "rejected stream from remote peer because it was removed", logFields);
      return replyText(exchange, 410, "removed member", fields);
    }
    const peer = this.#peers.get(from);
    if (peer === undefined) {
      this.#addRemote(from, exchange);
      complaints.warn(idText(from), "failed to find remote peer in cluster", logFields);
      return replyText(exchange, 404, "error sender not found", fields);
    }
    const to = fieldValue(exchange.headers, RAFT_TO_FIELD) ?? "";
    if (to !== idText(identity.id)) {
      complaints.warn(idText(from), "ignored streaming request; ID mismatch", {
        ...logFields,
        "remote-peer-id-header": to.slice(0, PEER_LOGGED_TEXT_MAX),
      });
      return replyText(exchange, 412, "to field mismatch", fields);
    }
    exchange.respond(200, [...fields, FENCE_FIELD, REVOCATION_FIELD]);
    peer.attach(kind, exchange);
  }

  #takeMessage(exchange: HttpExchange): void {
    const sender = this.#sender(exchange);
    if (sender === undefined) return;
    this.#bodies.gather(exchange, PEER_MESSAGE_SIZE_MAX, (body) => {
      if (body === "no room") return replyText(exchange, 503, "too many messages at once", this.#fields);
      if (body === "too large") return this.#refuseMessage(exchange, sender, "error reading raft message");
      let message: Message;
      try {
        message = decodeMessage(body);
      } catch {
        return this.#refuseMessage(exchange, sender, "error unmarshalling raft message");
      }
      if (!this.#requireRecipient(exchange, sender, message)) return;
      if (!isCredible(message, this.#context.identity.id, sender)) {
        return this.#refuseMessage(exchange, sender, "error processing raft message");
      }
      this.#context.statistics.of(sender).receivedBytes += body.length;
      this.#context.handler.receive(message);
      reply(exchange, 204, "", body.subarray(0, 0), this.#fields);
    });
  }

  #refuseMessage(exchange: HttpExchange, sender: bigint, text: string): void {
    this.#context.complaints.warn(idText(sender), text, { "remote-peer-id": idText(sender) });
    replyText(exchange, 400, text, this.#fields);
  }

  #takeSnapshot(exchange: HttpExchange, compression: BackgroundCompression | undefined): void {
    const sender = this.#sender(exchange);
    if (sender === undefined) return;
    receiveSnapshot({
      context: this.#context,
      exchange,
      sender,
      compression,
      fields: this.#fields,
      isForThisMember: (message) => this.#requireRecipient(exchange, sender, message),
    });
  }

  /** Validates a peer's POST and returns the sender's ID. If it is invalid, sends an error and returns undefined. */
  #sender(exchange: HttpExchange): bigint | undefined {
    if (!this.#requireMethod(exchange, "POST") || !this.#requireCompatible(exchange, this.#fields)) return undefined;
    const sender = idFromText(fieldValue(exchange.headers, SERVER_FROM_FIELD) ?? "");
    if (sender === undefined) replyText(exchange, 400, "the request does not say which member sends it", this.#fields);
    else this.#addRemote(sender, exchange);
    return sender;
  }

  /** Records the peer URLs of a sender that is not yet a known peer, so that responses can be sent to it. */
  #addRemote(id: bigint, { headers }: HttpExchange): void {
    const urls = fieldValue(headers, PEER_URLS_FIELD) ?? "";
    if (urls !== "" && !this.#peers.has(id) && !this.#context.handler.isRemoved(id)) this.#remotes.add(id, urls);
  }

  #requireMethod(exchange: HttpExchange, method: string): boolean {
    if (exchange.method === method) return true;
    replyText(exchange, 405, "Method Not Allowed", [["allow", method]]);
    return false;
  }

  #requireCompatible(exchange: HttpExchange, fields: readonly HttpField[]): boolean {
    const { identity, complaints } = this.#context;
    const { headers, remoteAddress } = exchange;
    const why = incompatibility(headers, identity);
    if (why === undefined) return true;
    const from = loggedText(headers, SERVER_FROM_FIELD);
    const message = why === "cluster ID mismatch"
      ? "request cluster ID mismatch"
      : "failed version compatibility check";
    complaints.warn(from, message, {
      "local-member-id": idText(identity.id),
      "local-member-cluster-id": idText(identity.clusterId),
      "local-member-server-version": identity.version,
      "remote-peer-server-name": from,
      "remote-peer-server-version": loggedText(headers, SERVER_VERSION_FIELD),
      "remote-peer-cluster-id": loggedText(headers, CLUSTER_ID_FIELD),
      "remote-address": remoteAddress,
    });
    replyText(exchange, 412, why, fields);
    return false;
  }

  /**
   * Whether the message is for this member; if not, the sender is told. A 403 makes a member believe that it was
   * removed, so only the member that was removed gets it, not one that passes its request on. (etcd returns 403 to
   * both, and both exit.)
   */
  #requireRecipient(exchange: HttpExchange, sender: bigint, { from, to }: Message): boolean {
    const { identity, handler, complaints } = this.#context;
    const isRemoved = handler.isRemoved(sender);
    if (!isRemoved && handler.isRemoved(from)) {
      this.#refuseMessage(exchange, sender, "error processing raft message");
      return false;
    }
    if (!isRemoved && to === identity.id) return true;
    const text = isRemoved ? "cannot process message from removed member" : "cannot process message to mismatch member";
    complaints.warn(
      idText(sender),
      isRemoved ? "rejected Raft message from removed member" : "rejected Raft message to mismatch member",
      {
        "local-member-id": idText(identity.id),
        [isRemoved ? "removed-member-id" : "mismatch-member-id"]: idText(isRemoved ? sender : to),
      },
    );
    reply(exchange, 403, "application/json", utf8(JSON.stringify({ message: text })), this.#fields);
    return false;
  }
}

function loggedText(headers: readonly HttpField[], name: string): string {
  return (fieldValue(headers, name) ?? "").slice(0, PEER_LOGGED_TEXT_MAX);
}
