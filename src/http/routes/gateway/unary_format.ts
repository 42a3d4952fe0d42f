/** The gateway's response to a unary call: the message as JSON, with the field names of its .proto file. */

import type { DescMessage } from "@bufbuild/protobuf";
import type { HttpField } from "../../../io/net.ts";
import { collectPieces, type UnaryFormat } from "../../call/mod.ts";
import { jsonPieces, messageToJson } from "../json/mod.ts";

export const RESPONSE_FIELDS: readonly HttpField[] = [
  ["content-type", "application/json"],
  ["grpc-metadata-content-type", "application/grpc"],
];

export function jsonFormat(output: DescMessage): UnaryFormat {
  return {
    encode: (message) => ({ fields: RESPONSE_FIELDS, body: messageToJson(output, message, "proto") }),
    async pieces(message, { request, isWhole }) {
      const pieces = jsonPieces(output, message, "proto");
      return { fields: RESPONSE_FIELDS, ...isWhole ? await collectPieces(pieces, request) : { pieces } };
    },
  };
}
