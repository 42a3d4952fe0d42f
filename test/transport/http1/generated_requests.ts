/** What a connection might send, with one character for each byte: ordinary requests, lenient forms, and nearly valid ones. */

import fc, { type Arbitrary } from "fast-check";

export interface Input {
  readonly text: string;
  /** `text`, as the network might split it. */
  readonly pieces: readonly string[];
  /** The bodies of its requests, if they are all ordinary. Every server has to accept those. */
  readonly bodies: readonly string[] | undefined;
}

/** It would be served if a server took a body for shorter than it is. */
const HIDDEN = "GET /hidden HTTP/1.1\r\nHost: x\r\n\r\n";

/** The forms of each part of a request: the ordinary ones, then the odd ones. SIZE stands for a length in digits. */
const FORMS = {
  start: [[""], ["\r\n", "\n", "\r\n\r\n", "\r", " "]],
  method: [["POST", "PUT", "GET", "DELETE"], ["HEAD", "OPTIONS", "post", "M-SEARCH", "POST ", ""]],
  target: [
    ["/", "/v3/kv/put", "/kv/a%2Fb?prefix=&x=%20", "http://x:2379/health?a", "http://x"],
    ["*", "//a", "/a b", "/a#b", "/\xe9", "/a\tb", "HTTPS://u@x/a", "http://x?a", "x:1", "a", "/%zz"],
  ],
  version: [["HTTP/1.1"], ["HTTP/1.0", "HTTP/1.2", "HTTP/2.0", "http/1.1", "HTTP/1.1 ", "HTTP/01.1", ""]],
  lineEnd: [["\r\n"], ["\n", "\r", "\r\r\n", "\n\r", " \r\n"]],
  host: [["Host: x", "host:[::1]:2379"], ["Host:", "Host: a b", "Host: a\r\nHost: b", "X-Host: x", "Host : x"]],
  field: [
    [
      ...["Accept: */*", "X-Empty:", "x-a: \t1, 2 ", "X-A: Zo\xeb", "Connection: keep-alive", "TE: trailers"],
      "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk",
    ],
    [
      ...["X-A: 1\r\n 2", "X-A: 1\r\n\tContent-Length: 3", " X-A: 1", "X-A : 1", "X-A", ": 1", "X-A: \0", "X-A: \x7f"],
      ...["Connection: close", "Connection: Content-Length", "Connection: upgrade\r\nUpgrade: websocket"],
      ...["Expect: 100-Continue", "Expect: other", "Content-Length: 0", "Content-Length: 3", "Content_Length: 3"],
      ...["Transfer-Encoding: chunked", "Transfer-Encoding: identity", "Transfer-Encoding:", "Trailer: X-T"],
    ],
  ],
  length: [
    ["Content-Length: SIZE", "content-length:SIZE", "Expect: 100-continue\r\nContent-Length: SIZE"],
    [
      ...[
        "00SIZE",
        "\tSIZE\t",
        "+SIZE",
        "-SIZE",
        "SIZE, SIZE",
        "SIZE 0",
        "0xSIZE",
        "SIZE.0",
        "SIZEe0",
        "1SIZE",
        "1",
        "",
      ],
      ...["18446744073709551617", "\r\n SIZE", "SIZE\r\nContent-Length: SIZE", "SIZE\x0b", "\xa0SIZE"],
    ].map((value) => `Content-Length: ${value}`),
  ],
  coding: [
    ["Transfer-Encoding: chunked", "transfer-encoding:chunked"],
    [
      ...["Chunked", "\tchunked ", "gzip, chunked", "chunked, gzip", "chunked, chunked", "identity", ",chunked"],
      ...["chunked,", "chunked;q=1", '"chunked"', "xchunked", "\r\n chunked", "\x0bchunked", "chunked\xa0"],
    ].map((value) => `Transfer-Encoding: ${value}`),
  ],
  chunkSize: [
    ["SIZE", "000SIZE", "SIZE;a=b"],
    [
      ...["SIZE;", "SIZE;a", 'SIZE;a="b;\\"c"', 'SIZE;a="\r\n"', "SIZE;a\nb", "SIZE;\0", "SIZE ;a", "SIZE ", " SIZE"],
      ...["0xSIZE", "+SIZE", "-SIZE", "1SIZE", "1", "", "10000000000000000SIZE", "0000000000000000SIZE"],
    ],
  ],
  chunkEnd: [["\r\n"], ["\n", "", "\r", "ab", "\r\n\r\n"]],
  trailers: [["", "X-T: 1\r\n"], ["X-T: 1\n", "X-T: 1\r\n 2\r\n", "X-T\r\n", "Content-Length: 3\r\n", HIDDEN, "\r\n"]],
} as const;

/** One part in this many has an odd form. With more, nearly every request would be refused. */
const ODD_RATIO = 16;

function requestOf(mayBeOdd: boolean): Arbitrary<{ text: string; body: string }> {
  const part = (name: keyof typeof FORMS): Arbitrary<string> => {
    const [ordinary, odd] = FORMS[name].map((forms) => fc.constantFrom<string>(...forms));
    return mayBeOdd ? fc.oneof({ arbitrary: ordinary, weight: ODD_RATIO - 1 }, odd) : ordinary;
  };
  const line = (text: Arbitrary<string>) => joined(text, part("lineEnd"));
  const data = fc.oneof(fc.string({ minLength: 1, maxLength: 40 }), fc.constantFrom(HIDDEN, "0\r\n\r\n", "\0\xff\n"));
  const sized = fc.tuple(line(part("length")), data)
    .map(([field, body]) => ({ field: field.replaceAll("SIZE", `${body.length}`), text: body, body }));
  const chunk = fc.tuple(line(part("chunkSize")), data, part("chunkEnd"))
    .map(([head, body, end]) => ({ text: head.replace("SIZE", body.length.toString(16)) + body + end, body }));
  const lastChunk = joined(line(part("chunkSize")).map((head) => head.replace("SIZE", "0")), line(part("trailers")));
  const chunked = fc.tuple(line(part("coding")), fc.array(chunk, { maxLength: 3 }), lastChunk)
    .map(([field, chunks, last]) => ({
      field,
      text: chunks.map(({ text }) => text).join("") + last,
      body: chunks.map(({ body }) => body).join(""),
    }));
  const space = fc.constant(" ");
  const first = line(joined(part("start"), part("method"), space, part("target"), space, part("version")));
  const fields = fc.array(line(part("field")), { maxLength: 2 }).map((lines) => lines.join(""));
  const content = fc.oneof(fc.constant({ field: "", text: "", body: "" }), sized, chunked);
  return fc.tuple(joined(first, line(part("host")), fields), content, joined(fields, part("lineEnd")))
    .map(([before, { field, text, body }, after]) => ({ text: before + field + after + text, body }));
}

function joined(...parts: Arbitrary<string>[]): Arbitrary<string> {
  return fc.tuple(...parts).map((texts) => texts.join(""));
}

function pipelineOf(mayBeOdd: boolean): Arbitrary<Omit<Input, "pieces">> {
  return fc.array(requestOf(mayBeOdd), { minLength: 1, maxLength: 3 }).map((requests) => ({
    text: requests.map(({ text }) => text).join(""),
    bodies: mayBeOdd ? undefined : requests.map(({ body }) => body),
  }));
}

/** Ordinary requests with one byte inserted, removed or replaced. */
const MUTATED = fc.tuple(pipelineOf(false), fc.nat(), fc.nat(1), fc.constantFrom("", ..."\r\n \t\0:;,019af\x80\xff"))
  .map(([{ text }, position, removedCount, inserted]) => {
    const at = position % text.length;
    return { text: text.slice(0, at) + inserted + text.slice(at + removedCount), bodies: undefined };
  });

function split(text: string, sizes: readonly number[]): string[] {
  const pieces: string[] = [];
  for (let at = 0; at < text.length; at += pieces.at(-1)!.length) {
    pieces.push(text.slice(at, at + sizes[pieces.length % sizes.length]));
  }
  return pieces;
}

const INPUT: Arbitrary<Input> = fc.tuple(
  fc.oneof(pipelineOf(false), { arbitrary: pipelineOf(true), weight: 4 }, { arbitrary: MUTATED, weight: 2 }),
  fc.oneof(fc.constant([1]), fc.array(fc.integer({ min: 1, max: 80 }), { minLength: 1 })),
).map(([input, sizes]) => ({ ...input, pieces: split(input.text, sizes) }));

export function generateInputs(seed: number, count: number): Input[] {
  return fc.sample(INPUT, { seed, numRuns: count, unbiased: true });
}
