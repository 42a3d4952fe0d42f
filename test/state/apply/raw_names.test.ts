/** etcd 3.6 accepts names of users and roles that are not UTF-8. */
import { fromBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { bytesFromLatin1 as bytes, latin1 } from "../../../src/base/bytes.ts";
import { AuthUserListResponseSchema } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { decodeRequest } from "../../../src/state/apply/request.ts";
import { decodeRaftRequest, encodeRaftRequest, RaftOperation } from "../../../src/transport/wire/mod.ts";
import { World } from "./world.ts";

const NO_PASSWORD = "\x1a\x02\x08\x01";

test("such names are applied, stored and restored byte for byte", () => {
  const world = new World();
  world.run(RaftOperation.AUTH_USER_ADD, bytes(`\n\x01\xff${NO_PASSWORD}`));
  world.run(RaftOperation.AUTH_USER_ADD, bytes(`\n\x01\xfe${NO_PASSWORD}`));
  for (const role of ["\xc3\xa9", "\x80a"]) {
    world.run(RaftOperation.AUTH_ROLE_ADD, bytes(`\n\x02${role}`));
    world.run(RaftOperation.AUTH_USER_GRANT_ROLE, bytes(`\n\x01\xff\x12\x02${role}`));
  }
  const records = world.keyspace.auth.records();
  expect(records.authUsers.map((pair) => pair.map((part) => latin1(part)))).toEqual([
    ["\xfe", "\n\x01\xfe\x22\x02\x08\x01"],
    ["\xff", "\n\x01\xff\x1a\x02\x80a\x1a\x02\xc3\xa9\x22\x02\x08\x01"],
  ]);

  const restarted = new World();
  restarted.keyspace.auth.restore(records);
  expect(restarted.keyspace.auth.records()).toEqual(records);
  const { body } = restarted.run(RaftOperation.AUTH_USER_LIST, bytes(""));
  expect(fromBinary(AuthUserListResponseSchema, body).users).toEqual(["\ufffd", "\ufffd"]);

  const write = encodeRaftRequest(
    RaftOperation.PUT,
    bytes("\n\x01k"),
    { member: 1, sequence: 1 },
    bytes("\x12\x01\xff"),
  );
  expect(restarted.keyspace.auth.hasRole(decodeRaftRequest(write).username, "é")).toBe(true);
});

test("a new proposal with such a name is refused", () => {
  expect(() => decodeRequest(RaftOperation.AUTH_ROLE_ADD, bytes("\n\x01\xff"))).toThrow("invalid UTF-8");
});
