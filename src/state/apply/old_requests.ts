/**
 * Detects requests in the WAL of an old etcd whose data Keelson cannot store. Applying them would change nothing and
 * silently lose that data, so the member refuses to start and tells the operator what to do.
 */
import { AuthUserAddRequestSchema, AuthUserChangePasswordRequestSchema } from "../../gen/etcdserverpb/auth_pb.ts";
import type { Membership } from "../../cluster/membership/mod.ts";
import { decodeV2Request, RaftOperation, type RaftRequest } from "../../transport/wire/mod.ts";
import { decodeCommitted } from "./message.ts";
import { isKeptV2Request } from "./cluster.ts";
import { readRequest } from "./request.ts";

export class OldRequestError extends Error {
  override name = "OldRequestError";
}

type OperationOfEntry = Pick<RaftRequest, "operation" | "body">;

/** Throws OldRequestError if applying the entry would lose data. Call it for each entry that is replayed at startup. */
export function refuseOldRequest(membership: Membership, { operation, body }: OperationOfEntry): void {
  // No member of a 3.6 or later cluster writes such requests, so an entry that looks like one is garbage to skip.
  if (!MAY_BE_OLD.has(operation) || membership.hasVersion(3, 6)) return;
  if (readRequest(operation, body) === undefined) return;
  if (operation === RaftOperation.V2) refuseV2Request(body);
  else if (operation === RaftOperation.AUTH_USER_ADD) {
    refusePlainPassword(decodeCommitted(AuthUserAddRequestSchema, body));
  } else refusePlainPassword(decodeCommitted(AuthUserChangePasswordRequestSchema, body));
}

const MAY_BE_OLD: ReadonlySet<number> = new Set([
  RaftOperation.V2,
  RaftOperation.AUTH_USER_ADD,
  RaftOperation.AUTH_USER_CHANGE_PASSWORD,
]);

/** Refuses writes to the v2 store, which etcd removed in 3.6. */
function refuseV2Request(body: Uint8Array): void {
  const request = decodeV2Request(body);
  if (isKeptV2Request(request)) return;
  throw new OldRequestError(
    `the WAL holds a request of the v2 API (${request.method} ${request.path}), whose data this version cannot keep, as ` +
      "no etcd since 3.6; with etcd 3.5, move the data to the v3 API and wait for a snapshot, then start this program",
  );
}

/** Before etcd 3.5, each member hashed a plain-text password with its own salt. This state machine does not hash. */
function refusePlainPassword(user: {
  readonly name: string;
  readonly password: string;
  readonly hashedPassword: string;
}): void {
  if (user.password === "" || user.hashedPassword !== "") return;
  throw new OldRequestError(
    `the WAL holds the password of user ${
      JSON.stringify(user.name)
    } in plain text, as etcd before 3.5 wrote it; start ` +
      "etcd 3.5 or later on this data directory until it has written a snapshot, then start this program",
  );
}
