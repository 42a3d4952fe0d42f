/** The forms of a request in HTTP/2 (RFC 9113). */
import type { Socket } from "node:net";
import { delay } from "../../harness/until.ts";
import {
  type Field,
  type Forms,
  formsOf,
  type HttpMessage,
  LATE_MS,
  piecesOf,
  Received,
  type Reply,
  trickle,
  type Variation,
} from "./form.ts";

interface Plan {
  /** The values of content-length. */
  readonly lengths: (size: number) => readonly string[];
  readonly fields: readonly Field[];
  readonly hostName: string;
  readonly isIndexed: boolean;
  readonly isPadded: boolean;
  readonly hasPriority: boolean;
  readonly fragmentSize: number;
  readonly dataSize: number;
  /** Sent before each DATA frame. */
  readonly between: Buffer;
  readonly end: "empty frame" | "trailers" | "reset" | "hang-up";
  readonly delivery: "late" | "late end" | "trickle";
  readonly isHalfClosed: boolean;
}

const Type = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
};
const Flag = { END_STREAM: 1, ACK: 1, END_HEADERS: 4, PADDED: 8, PRIORITY: 0x20 };
const STREAM = 3;
const NOTHING = Buffer.alloc(0);
const PRIORITY = Buffer.of(0, 0, 0, 0, 200);
/** `:status: 200` in HPACK's static table. */
const STATUS_200 = 0x88;

function frame(type: number, flags: number, payload: Buffer, stream = STREAM): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, stream);
  head.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([head, payload]);
}

function vary(name: string, aspect: string, plan: Partial<Plan>): Variation<Plan> {
  return { name, aspect, plan };
}

const VARIATIONS: readonly Variation<Plan>[] = [
  vary("a length", "length", { lengths: (size) => [`${size}`] }),
  { ...vary("a repeated length", "length", { lengths: (size) => [`${size}`, `${size}`] }), mayFail: true },
  vary("Expect", "fields", { fields: [["expect", "100-continue"]] }),
  vary("repeated fields", "fields", {
    fields: [["cookie", "a=b"], ["cookie", "c=d"], ["via", "1.1 a"], ["via", "2 b"], ["x-empty", ""]],
  }),
  vary("a long field", "fields", { fields: [["cookie", `a=${"b".repeat(20_000)}`]] }),
  vary("host for :authority", "host", { hostName: "host" }),
  vary("indexed fields", "hpack", { isIndexed: true }),
  vary("padding", "padding", { isPadded: true }),
  vary("a priority", "priority", { hasPriority: true }),
  vary("CONTINUATION", "fragments", { fragmentSize: 50 }),
  vary("tiny DATA frames", "data", { dataSize: 3 }),
  vary("empty DATA frames", "between", { between: frame(Type.DATA, 0, NOTHING) }),
  vary("other frames in between", "between", {
    between: Buffer.concat([
      frame(0xfa, 0xff, Buffer.from("unknown")),
      frame(Type.WINDOW_UPDATE, 0, Buffer.of(0, 0, 0, 1), 0),
    ]),
  }),
  vary("an empty last frame", "end", { end: "empty frame" }),
  vary("trailers", "end", { end: "trailers" }),
  vary("a late body", "delivery", { delivery: "late" }),
  vary("a late last frame", "delivery", { delivery: "late end" }),
  vary("a trickle", "delivery", { delivery: "trickle" }),
  { ...vary("a half-closed socket", "socket", { isHalfClosed: true }), mayFail: true },
];

const FAULTS = [
  vary("a byte too few", "length", { lengths: (size) => [`${size + 1}`] }),
  vary("a byte too many", "length", { lengths: (size) => [`${size - 1}`] }),
  vary("a byte too few before trailers", "length", { lengths: (size) => [`${size + 1}`], end: "trailers" }),
  vary("a reset before the end", "end", { end: "reset", delivery: "late end", isHalfClosed: true }),
  vary("a hang-up before the end", "end", { end: "hang-up", delivery: "late end", isHalfClosed: true }),
];

export const HTTP2: Forms = formsOf("HTTP/2", VARIATIONS, FAULTS.map((fault) => [fault]), send);

/** Literal fields without Huffman coding (RFC 7541, section 6.2). */
function block(fields: readonly Field[], isIndexed = false): Buffer {
  const literal = (text: string): number[] => {
    const size = [Math.min(text.length, 127)];
    for (let rest = text.length - 127; rest >= 0; rest = rest < 128 ? -1 : rest >> 7) {
      size.push(rest < 128 ? rest : rest % 128 + 128);
    }
    return [...size, ...Buffer.from(text, "latin1")];
  };
  return Buffer.from(fields.flatMap(([name, value]) => [isIndexed ? 0x40 : 0, ...literal(name), ...literal(value)]));
}

/** The frames of the head, and those of the body. */
function framesOf(message: HttpMessage, scheme: string, plan: Partial<Plan>): [Buffer[], Buffer[]] {
  const { hostName = ":authority", fragmentSize = 16_000, dataSize = 16_000, between = NOTHING, end } = plan;
  const padded = (type: number, flags: number, payload: Buffer) =>
    plan.isPadded
      ? frame(type, flags | Flag.PADDED, Buffer.concat([Buffer.of(9), payload, Buffer.alloc(9)]))
      : frame(type, flags, payload);
  const fields: Field[] = [
    [":method", message.method],
    [":scheme", scheme],
    [":path", message.path],
    [hostName, "localhost"],
    ...message.fields.map(([name, value]): Field => [name.toLowerCase(), value]),
    ...plan.fields ?? [],
    ...(plan.lengths?.(message.body.length) ?? []).map((value): Field => ["content-length", value]),
  ];
  const head = piecesOf(block(fields, plan.isIndexed), fragmentSize).map((piece, i, { length }) => {
    const flags = i === length - 1 ? Flag.END_HEADERS : 0;
    if (i > 0) return frame(Type.CONTINUATION, flags, piece);
    if (!plan.hasPriority) return padded(Type.HEADERS, flags, piece);
    return padded(Type.HEADERS, flags | Flag.PRIORITY, Buffer.concat([PRIORITY, piece]));
  });
  if (plan.hasPriority) head.unshift(frame(Type.PRIORITY, 0, PRIORITY));
  const body = piecesOf(message.body, dataSize).flatMap((piece, i, { length }) => [
    between,
    padded(Type.DATA, i === length - 1 && end === undefined ? Flag.END_STREAM : 0, piece),
  ]);
  if (end === "empty frame") body.push(padded(Type.DATA, Flag.END_STREAM, NOTHING));
  if (end === "trailers") body.push(padded(Type.HEADERS, Flag.END_STREAM | Flag.END_HEADERS, block([["x-sum", "1"]])));
  if (end === "reset") body.push(frame(Type.RST_STREAM, 0, Buffer.of(0, 0, 0, 8)));
  if (end === "hang-up") body.push(NOTHING);
  return [head, body];
}

async function send(socket: Socket, message: HttpMessage, plan: Partial<Plan>): Promise<Reply> {
  const received = new Received(socket);
  const [head, body] = framesOf(message, "encrypted" in socket ? "https" : "http", plan);
  const frames = [
    Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
    frame(Type.SETTINGS, 0, NOTHING, 0),
    ...head,
    ...body,
  ];
  const lateCount = plan.delivery === "late" ? body.length : plan.delivery === "late end" ? 1 : 0;
  const early = Buffer.concat(frames.slice(0, frames.length - lateCount));
  if (plan.delivery === "trickle") await trickle(socket, early);
  else socket.write(early);
  if (lateCount > 0) await delay(LATE_MS).then(() => socket.write(Buffer.concat(frames.slice(-lateCount))));
  if (plan.isHalfClosed) socket.end();

  let status = "no response";
  let data = NOTHING;
  while (!message.isEnough?.(data)) {
    const header = await received.take(9);
    const payload = header && await received.take(header.readUIntBE(0, 3));
    if (payload === undefined) return { status: `${status}, cut off`, body: data };
    const [type, flags] = header!.subarray(3);
    if (type === Type.RST_STREAM || type === Type.GOAWAY) return { status: `${status}, reset`, body: data };
    if (type === Type.HEADERS && status !== "200") status = payload[0] === STATUS_200 ? "200" : "not 200";
    if (type === Type.DATA) data = Buffer.concat([data, payload]);
    if ((type === Type.DATA || type === Type.HEADERS) && flags & Flag.END_STREAM) break;
  }
  return { status, body: data };
}
