import { describe, expect, spyOn, test } from "bun:test";
import { concatBytes, utf8Text } from "../../../../src/base/bytes.ts";
import { HTTP_HEADER_SIZE_MAX } from "../../../../src/transport/rpc/http2/exchange.ts";
import { HeaderField } from "../../../../src/transport/rpc/http2/field.ts";
import type { Method } from "../../../../src/transport/rpc/call/call.ts";
import { FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { AccessCounter } from "../../../harness/counting.ts";
import { type Fields, frame, headerBlock, requestFields } from "../peer.ts";
import { GRPC, type GrpcPeer, message, serve } from "./peer.ts";

const echo: Method = {
  kind: "unary",
  path: "/test.Echo/Echo",
  handle: (call, request) => call.reply(request),
};

/** Puts a field of 4,000 bytes into the header table with the request of stream 1. */
function rememberField(peer: GrpcPeer, name: string, value: string): void {
  const field = headerBlock([[name, value]]);
  field[0] = 0x40;
  peer.send(frame(FrameType.HEADERS, 5, 1, concatBytes([headerBlock(requestFields("/test.Echo/Echo", GRPC)), field])));
}

/** A request with references to the field remembered last. Its number makes each header block a new one. */
function refer(peer: GrpcPeer, id: number, fields: Fields, referenceCount = 60): void {
  const references = new Uint8Array(referenceCount).fill(0x80 | 62);
  const block = concatBytes([headerBlock([...fields, ["x", String(id)]]), references]);
  peer.send(frame(FrameType.HEADERS, 4, id, block));
}

/** Counts the accesses to the value of each field that `decode` makes of this text. */
function watchValue(text: string, decode: () => void): AccessCounter {
  const accesses = new AccessCounter();
  const { withValue } = HeaderField.prototype;
  using _ = spyOn(HeaderField.prototype, "withValue").mockImplementation(function (this: HeaderField, value, isValid) {
    return withValue.call(this, value === text ? accesses.wrap(value) : value, isValid);
  });
  decode();
  return accesses;
}

describe("a large field that many references repeat", () => {
  test.each([
    ["a-bin", "A".repeat(3900)],
    ["a-bin", `${"A".repeat(3899)}~`],
    ["grpc-accept-encoding", ",".repeat(3900)],
    ["grpc-timeout", "9".repeat(3900)],
  ])("is read no more often than for one reference (%s)", async (name, value) => {
    const { peer } = serve([echo]);
    const accesses = watchValue(value, () => rememberField(peer, name, value));
    expect(accesses.count).toBeGreaterThan(0);
    const countFor = (id: number, referenceCount: number) => {
      accesses.count = 0;
      refer(peer, id, requestFields("/test.Echo/Echo", [...GRPC, ["grpc-encoding", "gzip"]]), referenceCount);
      return accesses.count;
    };
    expect(countFor(3, 60)).toBe(countFor(5, 1));
    peer.data(3, message("x"), true);
    expect((await peer.answer(3)).isEnded).toBe(true);
  });

  test("is refused where the request is not gRPC", async () => {
    let taken = 0;
    const { peer } = serve([echo], { onRequest: () => taken++ });
    rememberField(peer, "x", "A".repeat(3900));
    refer(peer, 3, requestFields("/", [["content-type", "text/plain"]]));
    expect(60 * 3900).toBeGreaterThan(HTTP_HEADER_SIZE_MAX);
    expect((await peer.answer(3)).fields).toEqual({ ":status": "431" });
    expect(taken).toBe(0);
  });
});

describe("a content type", () => {
  const handOn = { onRequest: (exchange: { respond(status: number, headers: []): void }) => exchange.respond(204, []) };

  test.each(["application/grpcx", "application/grpc-proto", "APPLICATION/GRPC"])(
    "that only resembles gRPC is refused in gRPC's words: %s",
    async (type) => {
      const { peer } = serve([echo], handOn);
      peer.request(1, requestFields("/test.Echo/Echo", [["content-type", type]]), true);
      const { fields } = await peer.answer(1);
      expect(fields).toMatchObject({ ":status": "415", "content-type": "application/grpc", "grpc-status": "3" });
      expect(fields["grpc-message"]).toBe(`invalid gRPC request content-type "${type}"`);
    },
  );

  test.each(["application/grpc-web", "application/grpc-web-text+proto", "application/json", ""])(
    "that is another protocol's is handed on: %s",
    async (type) => {
      const { peer } = serve([echo], handOn);
      peer.request(1, requestFields("/test.Echo/Echo", [["content-type", type]]), true);
      expect((await peer.answer(1)).fields).toEqual({ ":status": "204" });
    },
  );

  test("of gRPC may name a subtype", async () => {
    const { peer } = serve([echo], handOn);
    peer.request(1, requestFields("/test.Echo/Echo", [["content-type", "application/grpc;x=y"]]));
    peer.data(1, message("a"), true);
    expect(utf8Text((await peer.answer(1)).messages[0].content)).toBe("a");
  });
});
