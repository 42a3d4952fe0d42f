/** The forms of a request in HTTP/1.0 and 1.1 (RFC 9110 and 9112). */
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
  readonly version: "1.0";
  readonly target: (path: string) => string;
  readonly offer: readonly Field[];
  /** They stand before the field that announces the body. */
  readonly fields: readonly Field[];
  readonly fieldLine: (field: Field) => string;
  readonly lineEnd: string;
  /** The fields that announce the body, and the body as it is sent, in Latin-1. */
  readonly framing: (body: Buffer) => readonly [readonly Field[], string];
  readonly expect: "wait" | "go on";
  readonly delivery: "late" | "late end" | "trickle";
  /** Another request on the connection. */
  readonly neighbor: "before" | "pipelined before" | "pipelined after";
  readonly prefix: string;
  readonly isHalfClosed: boolean;
}

const CHUNKED: Field = ["Transfer-Encoding", "chunked"];

function chunks(body: Buffer, size: number, sizeLine = (size: number) => size.toString(16)): string {
  return piecesOf(body, size).map((piece) => `${sizeLine(piece.length)}\r\n${piece.toString("latin1")}\r\n`).join("");
}

function framing(name: string, frame: Plan["framing"], more: Partial<Variation<Plan>> = {}): Variation<Plan> {
  return { name, aspect: "framing", excludes: ["version"], plan: { framing: frame }, ...more };
}

function lengths(...values: string[]): Field[] {
  return values.map((value) => ["Content-Length", value]);
}

function offer(name: string, ...fields: Field[]): Variation<Plan> {
  return { name, aspect: "offer", plan: { offer: fields } };
}

function fields(name: string, ...fields: Field[]): Variation<Plan> {
  return { name, aspect: "fields", plan: { fields } };
}

const H2C = offer("an offer of h2c", ["Connection", "Upgrade, HTTP2-Settings"], ["Upgrade", "h2c"], [
  "HTTP2-Settings",
  "AAMAAABkAAQAAP__",
]);
const LATE_BODY: Variation<Plan> = { name: "a late body", aspect: "delivery", plan: { delivery: "late" } };
const HALF_CLOSED: Variation<Plan> = {
  name: "a half-closed socket",
  aspect: "end",
  mayFail: true,
  plan: { isHalfClosed: true },
};
const oddCase = (text: string) =>
  text.replace(/./g, (letter, i) => i % 2 ? letter.toUpperCase() : letter.toLowerCase());

const VARIATIONS: readonly Variation<Plan>[] = [
  { name: "version 1.0", aspect: "version", plan: { version: "1.0" } },
  H2C,
  offer("an offer of TLS", ["Upgrade", "TLS/1.2, HTTP/2.0"], ["Connection", "keep-alive"], ["Connection", "upgrade"]),
  offer("Upgrade without Connection", ["Upgrade", "h2c"]),
  { ...offer("Connection: close", ["Connection", "close"]), excludes: ["neighbor"] },
  { name: "Expect", aspect: "expect", excludes: ["version"], plan: { expect: "wait" } },
  { name: "Expect without waiting", aspect: "expect", plan: { expect: "go on" } },
  framing("one chunk", (body) => [[CHUNKED], `${chunks(body, body.length)}0\r\n\r\n`]),
  framing("tiny chunks", (body) => [[["Transfer-Encoding", "Chunked"]], `${chunks(body, 3)}0\r\n\r\n`]),
  framing(
    "chunk extensions",
    (body) => [
      [CHUNKED],
      `${chunks(body, 0xab, (size) => `00${size.toString(16).toUpperCase()};a;b="c;d"`)}000;e=f\r\n\r\n`,
    ],
  ),
  framing(
    "trailers",
    (body) => [[CHUNKED, ["Trailer", "X-Sum"]], `${chunks(body, 100)}0\r\nX-Sum: 1\r\nX-Other: 2\r\n\r\n`],
  ),
  // Legal, but node's parser refuses it unless it is also made to accept ambiguous framing.
  framing("a tab after chunked", (body) => [[["Transfer-Encoding", "chunked\t"]], `${chunks(body, 100)}0\r\n\r\n`], {
    mayFail: true,
  }),
  framing("a length with leading zeros", (body) => [lengths(`000${body.length}`), body.toString("latin1")], {
    excludes: [],
  }),
  framing("a repeated length", (body) => [lengths(`${body.length}`, `${body.length}`), body.toString("latin1")], {
    mayFail: true,
  }),
  { name: "an absolute target", aspect: "target", plan: { target: (path) => `http://localhost:2379${path}` } },
  { name: "a query", aspect: "target", plan: { target: (path) => `${path}?a=b` } },
  {
    name: "a percent-encoded target",
    aspect: "target",
    plan: { target: (path) => path.replace(/[a-z]$/, (letter) => `%${letter.charCodeAt(0).toString(16)}`) },
  },
  fields("repeated fields", ["Accept", "*/*"], ["Accept", "text/plain"], ["Via", "1.1 a"], ["Via", "1.0 b"], [
    "X-Empty",
    "",
  ]),
  fields("hop-by-hop fields", ["TE", "trailers"], ["Connection", "TE"], ["Keep-Alive", "timeout=5"], [
    "Proxy-Connection",
    "keep-alive",
  ]),
  fields("a long field", ["Cookie", `a=${"b".repeat(20_000)}`], ["X-Name", "Zo\u00eb"]),
  fields("2,100 fields", ...Array.from({ length: 2100 }, (_, i): Field => [`X-${i}`, "a"])),
  { name: "odd-cased names", aspect: "lines", plan: { fieldLine: ([name, value]) => `${oddCase(name)}:${value}` } },
  { name: "spaces around values", aspect: "lines", plan: { fieldLine: ([name, value]) => `${name}:   ${value}  ` } },
  {
    name: "tabs around values",
    aspect: "lines",
    plan: { fieldLine: ([name, value]) => `${name}:\t${value}${value.toLowerCase() === "chunked" ? "" : "\t"}` },
  },
  {
    name: "folded lines",
    aspect: "lines",
    mayFail: true,
    plan: { fieldLine: ([name, value]) => `${name}:\r\n ${value}` },
  },
  { name: "bare line feeds", aspect: "line end", mayFail: true, plan: { lineEnd: "\n" } },
  { name: "an empty line first", aspect: "prefix", mayFail: true, plan: { prefix: "\r\n" } },
  LATE_BODY,
  { name: "a late last byte", aspect: "delivery", plan: { delivery: "late end" } },
  { name: "a trickle", aspect: "delivery", plan: { delivery: "trickle" } },
  { name: "a used connection", aspect: "neighbor", plan: { neighbor: "before" } },
  { name: "pipelined last", aspect: "neighbor", plan: { neighbor: "pipelined before" } },
  { name: "pipelined first", aspect: "neighbor", excludes: ["version"], plan: { neighbor: "pipelined after" } },
  HALF_CLOSED,
];

const CUT_SHORT = [
  framing("no body", (body) => [lengths(`${body.length}`), ""]),
  framing("a byte too few", (body) => [lengths(`${body.length + 1}`), body.toString("latin1")]),
  framing("no chunks", () => [[CHUNKED], ""]),
  framing("no last chunk", (body) => [[CHUNKED], chunks(body, body.length)]),
];
const MALFORMED = [
  framing("a malformed chunk", (body) => [[CHUNKED], `${chunks(body, body.length)}zz\r\n\r\n`]),
  framing("two lengths", (body) => [lengths("0", `${body.length}`), body.toString("latin1")]),
  framing("an unknown coding", (body) => [[["Transfer-Encoding", "identity"]], body.toString("latin1")]),
  framing("an empty coding", (body) => [[["Transfer-Encoding", ""]], body.toString("latin1")]),
  framing("two codings", (body) => [[["Transfer-Encoding", "gzip"], CHUNKED], `${chunks(body, 100)}0\r\n\r\n`]),
];
const FAULTS = [
  ...CUT_SHORT.map((fault) => [fault, HALF_CLOSED]),
  ...MALFORMED.flatMap((fault) => [[fault], [fault, LATE_BODY]]),
];

export const HTTP1: Forms = formsOf("HTTP/1", VARIATIONS, FAULTS.flatMap((parts) => [parts, [...parts, H2C]]), send);

async function send(socket: Socket, message: HttpMessage, plan: Partial<Plan>): Promise<Reply> {
  const { version = "1.1", lineEnd = "\r\n", offer = [], neighbor, delivery } = plan;
  const { target = (path) => path, fieldLine = ([name, value]) => `${name}: ${value}` } = plan;
  const [announcement, body] = plan.framing?.(message.body) ??
    [lengths(`${message.body.length}`), message.body.toString("latin1")];
  const expect: Field[] = plan.expect === undefined ? [] : [["Expect", "100-Continue"]];
  const all: Field[] = [
    ["Host", "localhost"],
    ...offer,
    ...plan.fields ?? [],
    ...message.fields,
    ...expect,
    ...announcement,
  ];
  const head = [`${message.method} ${target(message.path)} HTTP/${version}`, ...all.map(fieldLine), "", ""].join(
    lineEnd,
  );
  // A client that makes an offer makes it in every request.
  const other = `GET /version HTTP/1.1\r\nHost: localhost\r\n${
    offer.map((field) => `${field.join(": ")}\r\n`).join("")
  }\r\n`;

  const received = new Received(socket);
  let unsent = "";
  const flush = async () => {
    const bytes = Buffer.from(unsent, "latin1");
    unsent = "";
    if (delivery === "trickle") await trickle(socket, bytes);
    else if (bytes.length > 0) socket.write(bytes);
  };
  let earlier: Promise<Reply> | undefined;
  if (neighbor === "before" || neighbor === "pipelined before") {
    unsent += other;
    earlier = readReply(received);
    if (neighbor === "before") await flush().then(() => earlier);
  }
  unsent += (plan.prefix ?? "") + head;
  if (plan.expect === "wait") {
    await flush().then(() => earlier);
    const interim = await received.takeThrough("\r\n\r\n");
    if (!interim?.startsWith("HTTP/1.1 100")) {
      return { status: `${interim?.slice(9, 12)} before the body`, body: Buffer.alloc(0) };
    }
  }
  const earlySize = delivery === "late" ? 0 : delivery === "late end" ? body.length - 1 : body.length;
  unsent += body.slice(0, earlySize);
  if (earlySize < body.length) await flush().then(() => delay(LATE_MS));
  unsent += body.slice(earlySize) + (neighbor === "pipelined after" ? other : "");
  await flush();
  if (plan.isHalfClosed) socket.end();

  const first = await earlier;
  const reply = await readReply(received, message.isEnough);
  const last = neighbor === "pipelined after" && message.isEnough === undefined ? await readReply(received) : undefined;
  const beside = (first ?? last)?.status ?? "200";
  return beside === "200" ? reply : { ...reply, status: `${reply.status}, and ${beside} for its neighbor` };
}

async function readReply(received: Received, isEnough?: HttpMessage["isEnough"]): Promise<Reply> {
  let head: string | undefined;
  let body = Buffer.alloc(0);
  do head = await received.takeThrough("\r\n\r\n"); while (head?.startsWith("HTTP/1.1 100"));
  if (head === undefined) return { status: "no response", body };
  const status = head.slice(9, 12);
  const length = /^content-length: *(\d+)/im.exec(head)?.[1];
  if (length !== undefined) {
    const whole = await received.take(Number(length));
    return whole === undefined ? { status: "cut off", body } : { status, body: whole };
  }
  if (!/^transfer-encoding: *chunked/im.test(head)) {
    while (!isEnough?.(received.bytes) && await received.more());
    return { status, body: received.bytes };
  }
  while (!isEnough?.(body)) {
    const size = parseInt(await received.takeThrough("\r\n") ?? "", 16);
    if (size === 0) {
      while ((await received.takeThrough("\r\n") ?? "\r\n") !== "\r\n");
      break;
    }
    const chunk = size > 0 ? await received.take(size + 2) : undefined;
    if (chunk === undefined) return { status: "cut off", body };
    body = Buffer.concat([body, chunk.subarray(0, size)]);
  }
  return { status, body };
}
