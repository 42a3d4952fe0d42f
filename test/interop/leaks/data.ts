/** The data of the twins, and the permissions to read it. */
import { create } from "@bufbuild/protobuf";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { type RequestOp, RequestOpSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { bytes } from "../../processes/client.ts";
import type { Draw } from "./draw.ts";

/** This word is part of every private value and of some private names, and of no generated request. */
export const MARKER = "classified";

/** Below the defaults, so that a request near a limit is cheap. */
export const LIMITS = { requestSize: 128 * 1024, txnOperations: 128, bufferedSize: 16 * 1024 * 1024 } as const;
export const TENANT_LIMITS = { bytes: 200_000n, keys: 8n, leases: 2n } as const;

export const OWN_FOLDER = "tenants/a/";
/** The tenant may write here but not read. A delete tells whether a key exists, so only the values are private. */
export const INBOX = "inbox/";
export const PASSWORD = "word";

/** Each user has a role of the same name, with these prefixes. Guests have the reader's role. */
export const USERS: Readonly<Record<string, Readonly<Record<string, Permission_Type>>>> = {
  stranger: {},
  reader: { "public/": Permission_Type.READ },
  tenant: { "public/": Permission_Type.READ, [OWN_FOLDER]: Permission_Type.READWRITE, [INBOX]: Permission_Type.WRITE },
};
/** A user, a role, a namespace and a tenant have the first name in one twin, and the second in the other. */
export const PRIVATE_NAMES = ["private", "hidden"] as const;

const keysIn = (folder: string): string[] => ["", "a", "b", "a/", "a/1", "a/2"].map((name) => folder + name);

export const OWN_KEYS: readonly string[] = keysIn(OWN_FOLDER);
export const PUBLIC_KEYS: readonly string[] = keysIn("public/");
export const INBOX_KEYS: readonly string[] = keysIn(INBOX);
/** Private keys that either twin may have: another tenant's, and the neighbors of the permitted ranges. */
const COMMON_KEYS = [...keysIn("tenants/b/"), "public", "public0", "tenants/", "tenants/a", "tenants/a0"];
const keysOnlyOf = (privateName: string): string[] => [`${privateName}/`, `tenants/${privateName}/`].flatMap(keysIn);
export const PRIVATE_KEYS: readonly string[] = [...COMMON_KEYS, ...PRIVATE_NAMES.flatMap(keysOnlyOf)];

export const OPEN_LEASES: readonly bigint[] = [101n, 102n];
/** Each always has a private key in both twins, because a refusal tells that much. */
export const PRIVATE_LEASES: readonly bigint[] = [201n, 202n];
/** No lease expires during a run. */
export const TTL = 100_000n;

export function put(key: string, value: string, lease = 0n): RequestOp {
  const request = { key: bytes(key), value: bytes(value), lease };
  return create(RequestOpSchema, { request: { case: "requestPut", value: request } });
}

function remove(key: string): RequestOp {
  return create(RequestOpSchema, { request: { case: "requestDeleteRange", value: { key: bytes(key) } } });
}

/** The writes of one revision, drawn separately for each twin. There is always a put, so revisions stay equal. */
export function privateWrites(draw: Draw, privateName: string): RequestOp[] {
  const possible = [...COMMON_KEYS, ...keysOnlyOf(privateName)];
  const keys = new Set(Array.from({ length: draw.below(6) }, () => draw.pick(possible)));
  return [
    put(`${draw.pick(["", `${privateName}/`, "tenants/b/"])}${MARKER}${draw.below(20)}`, MARKER),
    ...[...keys].map((key) =>
      draw.chance(0.3) ? remove(key) : put(key, privateValue(draw), draw.pick([0n, ...PRIVATE_LEASES]))
    ),
  ];
}

export function privateValue(draw: Draw): string {
  return `${draw.pick(["a", "b", "z"])} ${MARKER}`.padEnd(draw.pick([0, 20, 100, 2000, LIMITS.requestSize / 8]), "x");
}

/** Drawn once for both twins. */
export function publicWrite(draw: Draw): RequestOp {
  const key = draw.pick(PUBLIC_KEYS);
  return draw.chance(0.2) ? remove(key) : put(key, draw.pick(["a", "b"]).repeat(draw.pick([1, 50, 2000])));
}
