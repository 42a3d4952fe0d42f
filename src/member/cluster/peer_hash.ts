/**
 * Hashes between members: GET /members/hashkv, with bodies in the JSON that Go makes of HashKVRequest and
 * HashKVResponse (frozen):
 *
 *     {"revision":3}
 *     {"header":{"revision":4},"hash":535221974,"compact_revision":-1,"hash_revision":3}
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { parseJson, parseObject } from "../../base/text/json_text.ts";
import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";
import type { KvHash, KvHashError, KvHashSettle, PeerHashError } from "../integrity/mod.ts";
import { textResponse } from "./peer_texts.ts";

/**
 * The error texts of a failed hash request. The first two are etcd's and must not change, because the requesting member
 * recognizes those errors by their text. The third is our own.
 */
const ERROR_TEXTS: Readonly<Record<KvHashError, string>> = {
  compacted: "mvcc: required revision has been compacted",
  future_revision: "mvcc: required revision is a future revision",
  unreadable: "keelson: a value on this member's disk is damaged",
};
const MISMATCH_TEXT = "cluster ID mismatch";

/** A request whose revision does not fit into an int64 is invalid. */
const INT64_MAX = 2 ** 63;

export function hashKvBody(revision: number): Uint8Array {
  return utf8(JSON.stringify({ revision }));
}

/** Reads another member's response; undefined if it makes no sense. */
export function readHashKv(response: PeerResponse | undefined): KvHash | PeerHashError {
  if (response === undefined) return undefined;
  const text = utf8Text(response.body);
  if (response.status === 400) {
    if (text.includes(ERROR_TEXTS.compacted)) return "compacted";
    return text.includes(ERROR_TEXTS.future_revision) ? "future_revision" : undefined;
  }
  if (response.status === 412 && text.includes(MISMATCH_TEXT)) return "cluster_id_mismatch";
  const fields = response.status === 200 ? parseObject(text) : undefined;
  if (fields === undefined) return undefined;
  const { header, hash = 0, compact_revision: compactRevision = 0, hash_revision: hashRevision = 0 } = fields;
  const revision = (header as { revision?: unknown } | undefined)?.revision ?? 0;
  const numbers = { hash, compactRevision, hashRevision, revision };
  return Object.values(numbers).every(Number.isSafeInteger) ? numbers as KvHash : undefined;
}

export function serveHashKv(
  { body }: PeerRequest,
  hashKv: (revision: number, settle: KvHashSettle) => void,
): Promise<PeerResponse> {
  const revision = requestedRevision(utf8Text(body));
  if (revision === undefined) return Promise.resolve(textResponse(400, "error unmarshalling request"));
  return new Promise((resolve) =>
    hashKv(revision, (result, storeRevision, error) => {
      if (result === undefined) return resolve(textResponse(400, ERROR_TEXTS[error!]));
      const { hash, compactRevision } = result;
      const text = JSON.stringify({
        header: { revision: storeRevision },
        // Go's JSON omits fields that are zero.
        ...hash !== 0 && { hash },
        ...compactRevision !== 0 && { compact_revision: compactRevision },
        // A negative revision stands for the newest and is echoed as it came.
        hash_revision: revision < 0 ? revision : result.hashRevision,
      });
      resolve({ status: 200, contentType: "application/json", body: utf8(text) });
    })
  );
}

/** Parses the request as Go does: field names ignore case, and null means 0. Returns undefined if it is invalid. */
function requestedRevision(text: string): number | undefined {
  const value = parseJson(text);
  if (value === null) return 0;
  if (typeof value !== "object" || Array.isArray(value)) return undefined;
  let revision: unknown = 0;
  for (const [name, field] of Object.entries(value)) if (name.toLowerCase() === "revision") revision = field ?? 0;
  if (typeof revision !== "number" || !Number.isInteger(revision)) return undefined;
  return Math.abs(revision) < INT64_MAX ? revision : undefined;
}
