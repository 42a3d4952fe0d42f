/** Compares the requests that our engine and another server find in the same bytes. A difference could hide a request. */

import { deepStrictEqual, ok } from "node:assert";
import { createServer } from "node:http";
import { Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { latin1 } from "../../../src/base/bytes.ts";
import type { HttpField } from "../../../src/io/net.ts";
import type { Input } from "./generated_requests.ts";
import { ClientPort } from "./support.ts";

/** A request whose head a server has accepted. */
export interface SeenRequest {
  readonly method: string;
  readonly target: string;
  readonly fields: readonly HttpField[];
  body: string;
  /** "open": the server waits for more of the body. */
  state: "open" | "complete" | "refused";
}

/** Go removes or rewrites these. Their effect shows in the bodies. */
const CONSUMED_FIELDS = new Set(["host", "connection", "content-length", "transfer-encoding", "trailer"]);
/** Both servers must accept a request in at least this share of the unusual inputs, or the run shows too little. */
const AGREED_SHARE_MIN = 0.3;

/**
 * Throws at the first difference, with its input. `seenByOther` returns what the other server finds in the input of that index.
 * Returns the number of inputs that are not ordinary, and in which both have accepted a request.
 */
export async function compareServers(
  inputs: readonly Input[],
  seenByOther: (input: Input, index: number) => Promise<SeenRequest[][]>,
): Promise<number> {
  let oddCount = 0;
  let agreedCount = 0;
  for (const [index, input] of inputs.entries()) {
    try {
      const ours = await seenByUs([input.text]);
      deepStrictEqual(await seenByUs(input.pieces), ours);
      const counts = (await seenByOther(input, index)).map((theirs) => countAgreed(ours.requests, theirs));
      if (input.bodies === undefined) {
        oddCount++;
        if (counts[0] > 0) agreedCount++;
        continue;
      }
      const expected = input.bodies.map((body) => [body, "complete"]);
      deepStrictEqual(ours.requests.map(({ body, state }) => [body, state]), expected);
    } catch (error) {
      throw new Error(`input ${index}, ${JSON.stringify(input.text)}: ${(error as Error).message}`);
    }
  }
  ok(agreedCount >= AGREED_SHARE_MIN * oddCount, `both servers accept only ${agreedCount} of ${oddCount} odd inputs`);
  return agreedCount;
}

/** Either server may refuse a request, or close after one. Up to there they have to agree. */
function countAgreed(ours: readonly SeenRequest[], theirs: readonly SeenRequest[]): number {
  let count = 0;
  for (let i = 0; i < Math.min(ours.length, theirs.length); i++) {
    if (ours[i].state === "refused" || theirs[i].state === "refused") break;
    deepStrictEqual(comparable(ours[i]), comparable(theirs[i]));
    if (ours[i].state === "complete") count++;
  }
  return count;
}

function comparable({ method, target, fields, body, state }: SeenRequest): object {
  return {
    method,
    // Our engine reduces an absolute target to its path and query.
    target: target.replace(/^[a-z][^/]*:\/\/[^/?]*\/?/i, "/"),
    fields: fields.map(([name, value]) => [name.toLowerCase(), value]).filter(([name]) => !CONSUMED_FIELDS.has(name))
      .sort(([a], [b]) => Number(a > b) - Number(a < b)),
    body: state === "complete" ? body : undefined,
    state,
  };
}

async function seenByUs(pieces: readonly string[]): Promise<{ requests: SeenRequest[]; statuses: string[] }> {
  const requests: SeenRequest[] = [];
  const port = new ClientPort((exchange) => {
    const { method, path: target, headers: fields } = exchange;
    const seen: SeenRequest = { method, target, fields, body: "", state: "open" };
    requests.push(seen);
    exchange.onData((chunk) => seen.body += latin1(chunk));
    exchange.onAbort(() => seen.state = "refused");
    exchange.onEnd(() => {
      seen.state = "complete";
      exchange.respond(204, []);
      exchange.end();
    });
  });
  const client = port.connect();
  for (const piece of pieces) {
    client.send(piece);
    // Only then does the server continue with the next request.
    await undefined;
  }
  await port.clock.settle();
  return { requests, statuses: client.received.match(/^HTTP\/1\.1 \d+/gm) ?? [] };
}

/** What node:http finds in an input that arrives whole, and in pieces. */
export async function seenByNode({ text, pieces }: Input): Promise<SeenRequest[][]> {
  return [await feedNode([text]), await feedNode(pieces)];
}

async function feedNode(pieces: readonly string[]): Promise<SeenRequest[]> {
  const requests: SeenRequest[] = [];
  let isRefused = false;
  const server = createServer((request, response) => {
    const { method, url, rawHeaders: raw } = request;
    const fields = raw.flatMap((name, i): HttpField[] => i % 2 === 0 ? [[name, raw[i + 1]]] : []);
    const seen: SeenRequest = { method: method!, target: url!, fields, body: "", state: "open" };
    requests.push(seen);
    request.on("data", (chunk) => seen.body += latin1(chunk)).on("error", () => {}).on("end", () => {
      seen.state = "complete";
      response.writeHead(204).end();
    });
  });
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  server.on("clientError", () => isRefused = true).emit("connection", socket);
  for (const piece of pieces) socket.push(piece, "latin1");
  await setImmediate();
  // After the head of a request that offers an upgrade, node:http reports no error, and drops input after the body.
  const offer = requests.findIndex(({ fields }) => fields.some(([name]) => name.toLowerCase() === "upgrade"));
  const seen = requests.slice(0, offer + 1 || undefined).map((one): SeenRequest => ({
    ...one,
    state: one.state === "open" && (isRefused || offer >= 0) ? "refused" : one.state,
  }));
  socket.destroy();
  return seen;
}
