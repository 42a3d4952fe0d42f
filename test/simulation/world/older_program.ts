/**
 * Lets a process stand for etcd or a release up to 0.6.0, as far as its messages go: it gives its own proposals no fence, announces no
 * support for them, and refuses the path of fenced posts. The real programs would panic at a fenced proposal or pass it on, so
 * one that reaches such a process is a violation. Nor does it ask for receipts or send any, and it must get none.
 */

import { FENCE_FIELD, FENCED_PROPOSAL_PATH, isFenced } from "../../../src/cluster/peer/fence.ts";
import { HandlerGate } from "../../../src/cluster/peer/handler_gate.ts";
import { HttpClient } from "../../../src/cluster/peer/http/mod.ts";
import { PeerTransport } from "../../../src/cluster/peer/mod.ts";
import { Routes } from "../../../src/cluster/peer/routes.ts";
import { type Message, MessageType } from "../../../src/cluster/raft/mod.ts";
import type { HttpField } from "../../../src/io/net.ts";
import type { World } from "./world.ts";

const withoutFence = (fields: readonly HttpField[]) => fields.filter(([name]) => name !== FENCE_FIELD[0]);

function withoutReceipt(message: Message): Message {
  const isHeartbeat = message.type === MessageType.HEARTBEAT || message.type === MessageType.HEARTBEAT_RESPONSE;
  return isHeartbeat ? { ...message, index: 0 } : message;
}

/** Call it once. `current` gives the world that runs. */
export function wrapOlderPrograms(current: () => World | undefined): void {
  const isOlder = (): boolean => current()?.entered?.isOlder === true;
  const { honorsFences, send } = PeerTransport.prototype;
  PeerTransport.prototype.send = function (this: PeerTransport, messages) {
    send.call(this, isOlder() ? messages.map(withoutReceipt) : messages);
  };
  PeerTransport.prototype.honorsFences = function (this: PeerTransport, id) {
    return !isOlder() && honorsFences.call(this, id);
  };
  const { request } = HttpClient.prototype;
  HttpClient.prototype.request = function (this: HttpClient, to, sent, listener) {
    return request.call(this, to, isOlder() ? { ...sent, headers: withoutFence(sent.headers) } : sent, listener);
  };
  const { handle } = Routes.prototype;
  Routes.prototype.handle = function (this: Routes, exchange) {
    if (isOlder()) {
      if (exchange.path === FENCED_PROPOSAL_PATH) Object.assign(exchange, { path: "/raft/unknown" });
      const respond = exchange.respond.bind(exchange);
      exchange.respond = (status, fields, ...rest) => respond(status, withoutFence(fields), ...rest);
    }
    handle.call(this, exchange);
  };
  const { receive } = HandlerGate.prototype;
  HandlerGate.prototype.receive = function (this: HandlerGate, message) {
    if (isOlder() && isFenced(message)) {
      current()!.violation(`${current()!.entered!.machine.name} runs an older program, and gets a fenced proposal`);
    }
    if (isOlder() && message.type === MessageType.HEARTBEAT_RESPONSE && message.index > 0) {
      const { machine, observer: { raft } } = current()!.entered!;
      // An earlier process on this machine may have asked for it, but not in a term that this one leads.
      if (raft?.role === "leader" && raft.term === message.term) {
        current()!.violation(`${machine.name} runs an older program, and gets a receipt`);
      }
    }
    receive.call(this, message);
  };
}
