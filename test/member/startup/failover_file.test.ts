import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { ANONYMOUS } from "../../../src/member/mod.ts";
import { RaftOperation } from "../../../src/transport/wire/mod.ts";
import { TestMember } from "../../harness/member.ts";

test("barriers and queries of users and roles are entries, but do not count as writes", async () => {
  let lastWriteIndex!: () => number;
  const server = await TestMember.start({
    member: { admit: (data) => Promise.resolve(void (lastWriteIndex = () => data.standing().lastWrite.index)) },
  });
  await server.clock.run(
    new Promise((resolve) => server.member.facade.propose(ANONYMOUS, RaftOperation.TXN, EMPTY_BYTES, resolve)),
  );
  await server.call(Auth.method.authStatus, {});
  await server.call(Auth.method.userList, {});
  await server.call(Auth.method.roleList, {});
  expect(lastWriteIndex()).toBe(0);
  await server.call(Auth.method.roleAdd, { name: "a" });
  expect(lastWriteIndex()).toBeGreaterThan(0);
  await server.stop();
});
