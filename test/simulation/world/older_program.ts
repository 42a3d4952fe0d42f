/**
 * Lets a process stand for etcd, as far as its messages go.
 *
 * - It neither asks for receipts nor sends any, so one that reaches it is a violation. It neither sends nor checks epochs.
 * - It gives its own proposals no fence, announces no support for fences, and refuses the path of fenced posts. The real
 *   etcd would panic at a fenced proposal, so one that reaches such a process is a violation.
 */

import { FENCE_FIELD, FENCED_PROPOSAL_PATH, isFenced } from "../../../src/cluster/peer/fence.ts";
import { HandlerGate } from "../../../src/cluster/peer/handler_gate.ts";
import { HttpClient } from "../../../src/cluster/peer/http/mod.ts";
import { PeerTransport } from "../../../src/cluster/peer/mod.ts";
import { Routes } from "../../../src/cluster/peer/routes.ts";
import { type Message, MessageType } from "../../../src/cluster/raft/mod.ts";
import type { HttpField } from "../../../src/io/net.ts";
import type { World } from "./world.ts";

export const PROGRAMS = ["this release", "etcd"] as const;
export type Program = typeof PROGRAMS[number];

const withoutFence = (fields: readonly HttpField[]) => fields.filter(([name]) => name !== FENCE_FIELD[0]);

function withoutReceipt(message: Message): Message {
  const isHeartbeat = message.type === MessageType.HEARTBEAT || message.type === MessageType.HEARTBEAT_RESPONSE;
  return isHeartbeat ? { ...message, index: 0 } : message;
}

function withoutEpoch(message: Message): Message {
  return message.type === MessageType.PROPOSAL ? { ...message, index: 0, logTerm: 0 } : message;
}

/** Call it once. `current` gives the world that runs. */
export function wrapOlderPrograms(current: () => World | undefined): void {
  const program = (): Program => current()?.entered?.program ?? "this release";
  const isEtcd = (): boolean => program() === "etcd";
  const { supportsFencesAndLogouts, send } = PeerTransport.prototype;
  PeerTransport.prototype.send = function (this: PeerTransport, messages) {
    send.call(this, isEtcd() ? messages.map(withoutReceipt).map(withoutEpoch) : messages);
  };
  PeerTransport.prototype.supportsFencesAndLogouts = function (this: PeerTransport, id) {
    return !isEtcd() && supportsFencesAndLogouts.call(this, id);
  };
  const { request } = HttpClient.prototype;
  HttpClient.prototype.request = function (this: HttpClient, to, sent, listener) {
    return request.call(this, to, isEtcd() ? { ...sent, headers: withoutFence(sent.headers) } : sent, listener);
  };
  const { handle } = Routes.prototype;
  Routes.prototype.handle = function (this: Routes, exchange) {
    if (isEtcd()) {
      if (exchange.path === FENCED_PROPOSAL_PATH) Object.assign(exchange, { path: "/raft/unknown" });
      const respond = exchange.respond.bind(exchange);
      exchange.respond = (status, fields, ...rest) => respond(status, withoutFence(fields), ...rest);
    }
    handle.call(this, exchange);
  };
  const { receive } = HandlerGate.prototype;
  HandlerGate.prototype.receive = function (this: HandlerGate, message) {
    if (!isEtcd()) return receive.call(this, message);
    const world = current()!;
    const { machine, observer: { raft } } = world.entered!;
    const fail = (what: string): void => world.violation(`${machine.name} runs ${program()}, and gets ${what}`);
    if (isFenced(message)) fail("a fenced proposal");
    // An earlier process on this machine may have asked for a receipt, but not in a term that this one leads.
    const isReceipt = message.type === MessageType.HEARTBEAT_RESPONSE && message.index > 0;
    if (isReceipt && raft?.role === "leader" && raft.term === message.term) fail("a receipt");
    receive.call(this, withoutEpoch(message));
  };
}
