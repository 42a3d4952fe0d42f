/** Ways to send one input to a member on loopback. Each uses a connection of its own. */
import { connect } from "node:http2";
import { rawSocket } from "../sockets.ts";

export interface Ports {
  readonly client: number;
  readonly metrics: number;
  readonly tls: number;
  /** The token that a request over HTTP/1.1 presents. Default: none. */
  readonly token?: string;
}

/** Sends bytes that were made beforehand. Resolves with the kind of response, such as an HTTP status, or with "closed". */
export type Sender = (ports: Ports) => Promise<string>;
export type Fields = readonly (readonly [name: string, value: string])[];

/** All texts here have one character per byte. */
export function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function bigEndian(value: number, size: number): string {
  return Buffer.from(value.toString(16).padStart(2 * size, "0"), "hex").toString("latin1");
}

export function varint(value: number): string {
  return value < 128 ? String.fromCharCode(value) : String.fromCharCode(value % 128 + 128) + varint(value >>> 7);
}

export function envelope(message: string, flags = 0): string {
  return bigEndian(flags, 1) + bigEndian(message.length, 4) + message;
}

/** `outcomeOf` gets all that has arrived, and returns undefined to wait for more. */
export function raw(text: string, port: Exclude<keyof Ports, "token"> = "client", outcomeOf = statusOf): Sender {
  const bytes = bytesOf(text);
  const fieldsStart = text.indexOf("\n") + 1;
  return async (ports) => {
    const socket = await rawSocket(ports[port]);
    let received = "";
    return await new Promise<string>((resolve) => {
      socket.on("close", () => resolve("closed")).on("data", (chunk: Buffer) => {
        const outcome = outcomeOf(received += chunk.toString("latin1"));
        if (outcome !== undefined) resolve(outcome);
      });
      if (ports.token === undefined) return void socket.write(bytes);
      // The gateway's WebSocket takes the token from the cookie.
      socket.write(`${text.slice(0, fieldsStart)}authorization:${ports.token}\r\ncookie:token=${ports.token}\r\n`);
      socket.write(bytes.subarray(fieldsStart));
    }).finally(() => socket.destroy());
  };
}

function statusOf(received: string): string | undefined {
  return /^HTTP\/1\.. (\d{3})/.exec(received)?.[1];
}

/** `request` is a method and a target. */
export function head(request: string, fields: Fields): string {
  const all = fields.some(([name]) => name === "host") ? fields : [["host", "localhost"], ...fields];
  return `${request} HTTP/1.1\r\n${all.map(([name, value]) => `${name}:${value}\r\n`).join("")}\r\n`;
}

export function post(path: string, type: string, body: string, fields: Fields = []): Sender {
  return raw(head(`POST ${path}`, [["content-type", type], ["content-length", `${body.length}`], ...fields]) + body);
}

/** An HPACK literal with a new name. The prefix 0x40 also adds it to the table. */
export function literal(name: string, value: string, prefix = "\0"): string {
  return prefix + hpackString(name) + hpackString(value);
}

export function hpackString(text: string, flag = 0): string {
  const { length } = text;
  return bigEndian(flag | Math.min(length, 127), 1) + (length < 127 ? "" : varint(length - 127)) + text;
}

export function block(request: string, fields: Fields): string {
  const [method, path] = request.split(" ");
  const host = fields.find(([name]) => name === "host")?.[1] ?? "localhost";
  const pseudo = [[":method", method], [":scheme", "http"], [":path", path], [":authority", host]];
  return [...pseudo, ...fields].map(([name, value]) => name === "host" ? "" : literal(name, value)).join("");
}

const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const GOAWAY = 7;
const CONTINUATION = 9;
const END_STREAM = 1;
const END_HEADERS = 4;
const OUTCOMES: Record<number, string> = { [HEADERS]: "response", [RST_STREAM]: "reset", [GOAWAY]: "closed" };

/** One request over HTTP/2, whose header block is sent as it is given. */
export function http2(headerBlock: string, body = "", frameSize = 16384): Sender {
  const frame = (type: number, flags: number, payload: string, stream = 1) =>
    bigEndian(payload.length, 3) + String.fromCharCode(type, flags, 0, 0, 0, stream) + payload;
  let text = `PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame(SETTINGS, 0, "", 0)}`;
  for (let at = 0; at < headerBlock.length; at += frameSize) {
    const flags = at + frameSize < headerBlock.length ? 0 : END_HEADERS;
    text += frame(at === 0 ? HEADERS : CONTINUATION, flags, headerBlock.slice(at, at + frameSize));
  }
  return raw(text + frame(DATA, END_STREAM, body), "client", (received) => {
    const bytes = bytesOf(received);
    for (let at = 0; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
      if (bytes[at + 3] in OUTCOMES) return OUTCOMES[bytes[at + 3]];
    }
    return undefined;
  });
}

/** Resolves at the first message or status. */
export function grpc(path: string, message: string, encoding = "identity"): Sender {
  const body = bytesOf(envelope(message, encoding === "identity" ? 0 : 1));
  const fields = { ":method": "POST", ":path": path, "content-type": "application/grpc", "grpc-encoding": encoding };
  return ({ client }) => {
    const session = connect(`http://127.0.0.1:${client}`);
    return new Promise<string>((resolve, reject) => {
      const onFields = ({ "grpc-status": code }: Record<string, unknown>) => code && resolve(`code ${code}`);
      session.on("error", reject).request(fields).on("response", onFields).on("trailers", onFields)
        .on("data", () => resolve("code 0")).on("error", reject).end(body);
    }).finally(() => session.destroy());
  };
}

export const UPGRADE: Fields = [
  ["upgrade", "websocket"],
  ["connection", "upgrade"],
  ["sec-websocket-version", "13"],
  ["sec-websocket-key", "a"],
];

/** `first` holds FIN and the opcode. The mask is zero. */
export function webSocketFrame(first: number, payload: string): string {
  const size = payload.length < 126 ? bigEndian(0x80 | payload.length, 1) : `\xff${bigEndian(payload.length, 8)}`;
  return `${bigEndian(first, 1)}${size}\0\0\0\0${payload}`;
}

/** Resolves at the first text message, or at a close frame. */
export function webSocket(path: string, frames: string, fields: Fields = []): Sender {
  return raw(head(`GET ${path}`, [...UPGRADE, ...fields]) + frames, "client", (received) => {
    return received.includes("\x81") ? "message" : received.includes("\x88") ? "closed" : undefined;
  });
}
