/** Hostile clients, which send a conversation over cleartext or TLS connections in abusive ways. */
import { createConnection, type Socket } from "node:net";
import { connect } from "node:tls";
import { concatBytes } from "../../../src/base/bytes.ts";
import { delay } from "../../harness/until.ts";
import { together } from "../sockets.ts";
import type { Conversation } from "./doors.ts";

export interface Target {
  readonly port: number;
  readonly isTls: boolean;
}

/**
 * An attack ends once `isOver` returns true. It resets its connections, or the server would first read the data in
 * flight.
 */
export type Attack = (target: Target, conversations: readonly Conversation[], isOver: () => boolean) => Promise<void>;

/** A member tells clients without a user apart by their address. */
const ADDRESS = "127.0.0.2";
const CONNECTIONS_MIN = 4;
const SILENT_CONNECTIONS = 10_000;
const CONNECT_PAUSE_MS = 4;
const CHUNK_SIZE = 32 * 1024;
const PIECE_PAUSE_MS = 4;
const CONNECTS_AT_ONCE = 200;

/** Sends requests as fast as the server takes them, and reads no response. */
export const sendUnread: Attack = (target, conversations, isOver) =>
  onConnections(conversations, async (conversation, i) => {
    const socket = await openSocket(target, conversation.isHttp2);
    // On HTTP/2 there are two ways: to leave the socket unread, or to read it and never to open a window.
    if (i % 2 === 0 || !conversation.isHttp2) socket.pause();
    socket.write(conversation.greeting(i % 2 === 0));
    await pour(socket, conversation, isOver);
  });

/** Sends requests as fast as the server accepts them, and reads the responses. */
export const sendMuch: Attack = (target, conversations, isOver) =>
  onConnections(conversations, async (conversation) => {
    const socket = await openSocket(target, conversation.isHttp2);
    socket.write(conversation.greeting(true));
    await pour(socket, conversation, isOver);
  });

/** Sends byte by byte, and reads the responses as slowly. */
export const trickle: Attack = (target, conversations, isOver) =>
  onConnections(conversations, async (conversation, i) => {
    // The clients connect one at a time, because hundreds of TLS handshakes at once would be a different attack.
    await delay(i * CONNECT_PAUSE_MS);
    if (isOver()) return;
    const socket = await openSocket(target, conversation.isHttp2);
    socket.write(conversation.greeting(true));
    for (let count = 0; !isOver() && !socket.destroyed; count++) {
      for (const byte of conversation.request(count)) {
        socket.write(Uint8Array.of(byte));
        socket.resume();
        await delay(PIECE_PAUSE_MS);
        socket.pause();
        if (isOver() || socket.destroyed) break;
      }
    }
    socket.resetAndDestroy();
  });

/** Opens thousands of connections and sends nothing. */
export const staySilent: Attack = async ({ port }, _conversations, isOver) => {
  const sockets: Socket[] = [];
  await together(SILENT_CONNECTIONS, async () => {
    sockets.push(await openSocket({ port, isTls: false }, false));
  }, CONNECTS_AT_ONCE);
  while (!isOver()) await delay(10);
  for (const socket of sockets) socket.resetAndDestroy();
};

/** Runs each conversation on a connection of its own, and opens at least CONNECTIONS_MIN connections. */
function onConnections(
  conversations: readonly Conversation[],
  run: (conversation: Conversation, i: number) => Promise<void>,
): Promise<void> {
  const count = Math.max(CONNECTIONS_MIN, conversations.length);
  return together(count, (i) => run(conversations[i % conversations.length]!, i));
}

async function pour(socket: Socket, conversation: Conversation, isOver: () => boolean): Promise<void> {
  for (let count = 0; !isOver() && !socket.destroyed;) {
    const requests: Uint8Array[] = [];
    for (let size = 0; size < CHUNK_SIZE;) {
      const request = conversation.request(count++);
      requests.push(request);
      size += request.length;
    }
    socket.write(concatBytes(requests));
    do await delay(1); while (socket.writableNeedDrain && !isOver() && !socket.destroyed);
  }
  socket.resetAndDestroy();
}

async function openSocket({ port, isTls }: Target, isHttp2: boolean): Promise<Socket> {
  const to = { port, host: "127.0.0.1", localAddress: ADDRESS, noDelay: true };
  const socket = isTls
    ? connect({ ...to, rejectUnauthorized: false, ALPNProtocols: [isHttp2 ? "h2" : "http/1.1"] })
    : createConnection(to);
  await new Promise<void>((resolve, reject) => {
    socket.once(isTls ? "secureConnect" : "connect", resolve);
    socket.once("error", reject);
  });
  socket.on("error", () => {});
  socket.resume();
  return socket;
}
