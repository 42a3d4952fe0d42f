/** Compiled against the client of d1a35f74 (0.8.0). It is never run, and never changed. */

import { create } from "@bufbuild/protobuf";
import { type Client, connect } from "keelson";
import {
  type KeySpan,
  KeySpanSchema,
  type ListLeasesResponse,
  ListLeasesResponseSchema,
  type ListUsersResponse,
  ListUsersResponseSchema,
} from "keelson/descriptors";
import { type Backup, Inspect, type ListedLease, type ListedUser, type PermittedKeys } from "keelson/messages";

export const logIn = (store: (token: string) => void): Client =>
  connect("https://db1:2379", { user: "app", password: "word", onToken: store });

export const leases = async (client: Client): Promise<readonly ListedLease[]> =>
  (await client.call(Inspect.listLeases, { after: 1n, limit: 10n, only_locks: true })).leases;
export const users = async (client: Client): Promise<readonly ListedUser[]> =>
  (await client.call(Inspect.listUsers, { role: "app" })).users;
export const permitted = async (client: Client): Promise<PermittedKeys | undefined> =>
  (await client.call(Inspect.whoAmI, {})).permitted;
export const failureCountOf = (backup: Backup): bigint => backup.failure_count;

export const span: KeySpan = create(KeySpanSchema, { start: new Uint8Array(1) });
export const leaseList: ListLeasesResponse = create(ListLeasesResponseSchema, { leases: [{ grantedTtl: 5n }] });
export const userList: ListUsersResponse = create(ListUsersResponseSchema, { users: [{ noPassword: true }] });
