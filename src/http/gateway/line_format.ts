/** The gateway's streams: a line of JSON for each message, and one for an error. */

import type { DescMessage } from "@bufbuild/protobuf";
import { concatBytes, EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { htmlEscaped, jsonPieces, messageToJson } from "../connect/mod.ts";
import { STREAMED_PIECE_SIZE, type StreamFormat, withSize } from "../stream/mod.ts";
import { errorHeaders, exposeRetryAfter, httpStatusOf, statusJson } from "./responses.ts";

const RESULT_START = utf8('{"result":'), RESULT_END = utf8("}\n");

export function lineFormat(output: DescMessage): StreamFormat {
  return {
    encode: (message) => concatBytes([RESULT_START, messageToJson(output, message, "proto_escaped"), RESULT_END]),
    /** A line is one HTTP chunk or WebSocket message however long it is, because clients such as etcd3gw parse each by itself. */
    *pieces(message) {
      const json = () => jsonPieces(output, message, "proto_escaped", STREAMED_PIECE_SIZE);
      yield* withSize(message, json, (size) => [RESULT_START.length + size + RESULT_END.length, RESULT_START]);
      yield RESULT_END;
    },
    end: (error) => error === undefined ? EMPTY_BYTES : utf8(`{"error":${htmlEscaped(statusJson(error))}}\n`),
    statusOfEmpty(error, headers) {
      headers.delete("grpc-metadata-content-type");
      headers.delete("content-type");
      if (error === undefined) return 200;
      for (const [name, value] of Object.entries(errorHeaders(error))) headers.set(name, value);
      exposeRetryAfter(headers);
      return httpStatusOf(error.code);
    },
  };
}
