/** Clients that hurt: connections, plain or TLS, that send a conversation in a way no decent client would. */
import { createConnection, type Socket } from "node:net";
import { connect } from "node:tls";
import { concatBytes } from "../../../src/base/bytes.ts";
import { delay } from "../server.ts";
import { together } from "../sockets.ts";
import type { Conversation } from "./doors.ts";

export interface Target {
  readonly port: number;
  readonly isTls: boolean;
}

/** Ends once `isOver` says so, with its connections reset: else the server would first read what is still on its way. */
export type Attack = (target: Target, conversation: Conversation, isOver: () => boolean) => Promise<void>;

/** A member tells clients without a user apart by their address. */
const ADDRESS = "127.0.0.2";
const CONNECTIONS = 4;
const CHUNK_SIZE = 32 * 1024;
const PIECE_PAUSE_MS = 4;
const CONNECTS_AT_ONCE = 200;

/** Every client sends requests as fast as the server takes them; none ever reads an answer. */
export const sendUnread: Attack = (target, conversation, isOver) =>
  together(CONNECTIONS, async (i) => {
    const socket = await openSocket(target, conversation.isHttp2);
    // On HTTP/2 there are two ways: to leave the socket unread, or to read it and never to open a window.
    if (i % 2 === 0 || !conversation.isHttp2) socket.pause();
    socket.write(conversation.greeting(i % 2 === 0));
    await pour(socket, conversation, isOver);
  });

/** As fast, but the answers are read. */
export const sendMuch: Attack = (target, conversation, isOver) =>
  together(CONNECTIONS, async () => {
    const socket = await openSocket(target, conversation.isHttp2);
    socket.write(conversation.greeting(true));
    await pour(socket, conversation, isOver);
  });

/** Byte by byte, and the answers are read as slowly. */
export const trickle: Attack = async (target, conversation, isOver) => {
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
};

/** Connects `count` times and says nothing. Returns what closes the connections. */
export async function connectSilently(port: number, count: number): Promise<() => void> {
  const sockets: Socket[] = [];
  await together(count, async () => {
    sockets.push(await openSocket({ port, isTls: false }, false));
  }, CONNECTS_AT_ONCE);
  return () => sockets.forEach((socket) => socket.resetAndDestroy());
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
