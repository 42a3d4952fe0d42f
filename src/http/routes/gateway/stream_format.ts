/** The gateway's streams: a line of JSON for each message, and one for an error. */

import type { DescMessage } from "@bufbuild/protobuf";
import { concatBytes, EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { htmlEscaped } from "../../../base/text/go_syntax.ts";
import type { RpcError } from "../../../transport/rpc/call/mod.ts";
import { jsonPieces, messageToJson } from "../json/mod.ts";
import { STREAMED_PIECE_SIZE, type StreamFormat, withSize } from "../../call/mod.ts";
import { errorFields, httpStatusOf, statusJson } from "./errors.ts";
import { RESPONSE_FIELDS } from "./unary_format.ts";

const RESULT_START = utf8('{"result":');
const RESULT_END = utf8("}\n");

export function lineFormat(output: DescMessage): StreamFormat {
  return {
    fields: RESPONSE_FIELDS,
    encode: (message) => concatBytes([RESULT_START, messageToJson(output, message, "proto_escaped"), RESULT_END]),
    /**
     * Encodes a large message as one line of JSON, in pieces. The line is one HTTP chunk or WebSocket message however
     * long it is, because clients such as etcd3gw parse each chunk by itself.
     */
    *pieces(message) {
      const json = () => jsonPieces(output, message, "proto_escaped", STREAMED_PIECE_SIZE);
      yield* withSize(message, json, (size) => [RESULT_START.length + size + RESULT_END.length, RESULT_START]);
      yield RESULT_END;
    },
    end: (error) => error === undefined ? EMPTY_BYTES : errorLine(error),
    empty: (error) =>
      error === undefined
        ? { fields: [] }
        : { status: httpStatusOf(error.code), fields: errorFields(error), body: errorLine(error) },
  };
}

function errorLine(error: RpcError): Uint8Array {
  return utf8(`{"error":${htmlEscaped(statusJson(error))}}\n`);
}
