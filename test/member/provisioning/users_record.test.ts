import { expect, test } from "bun:test";
import { AuthChanges } from "../../../src/member/provisioning/auth_changes.ts";
import { byId, EMPTY_LEDGER, type Item } from "../../../src/member/provisioning/ledger.ts";
import { RecordRole } from "../../../src/member/provisioning/record_role.ts";
import { UsersRecord } from "../../../src/member/provisioning/users_record.ts";
import { TestMember } from "../../harness/member.ts";

async function open(beforeEach = () => {}) {
  const { member, clock } = await TestMember.start();
  const role = new RecordRole("keelson:test", new AuthChanges(member, beforeEach));
  return { clock, role, record: new UsersRecord(role) };
}

const usersNamed = (...names: string[]) => byId(names.map((user): Item => ({ kind: "user", user })));

test("old versions are forgotten", async () => {
  const { clock, role, record } = await open();
  for (let i = 0; i < 120; i++) await clock.run(record.addVersion(`${i}`, "/a path\n"));
  expect([record.current, role.texts.size]).toMatchObject([{ digest: "119", path: "/a path\n" }, 100]);
});

test("thousands of items take a few writes, and dropping one rewrites only its batch", async () => {
  let writeCount = 0;
  const { clock, record } = await open(() => void writeCount++);
  const names = Array.from({ length: 5000 }, (_, i) => `user-${i}`);
  await clock.run(record.save({ ...EMPTY_LEDGER, applied: usersNamed(...names) }));
  expect([record.ledger.applied.size, writeCount]).toEqual([5000, 5]);
  await clock.run(record.save({ ...EMPTY_LEDGER, applied: usersNamed(...names.slice(1)) }));
  expect([record.ledger.applied.size, writeCount]).toEqual([4999, 7]);
});

test("an interrupted save loses no item", async () => {
  for (let allowedCount = 0; allowedCount < 3; allowedCount++) {
    let leftCount = Infinity;
    const { clock, record } = await open(() => {
      if (leftCount-- === 0) throw new Error("interrupted");
    });
    await clock.run(record.save({ ...EMPTY_LEDGER, applied: usersNamed("ann", "eve") }));
    leftCount = allowedCount;
    const next = { ...EMPTY_LEDGER, applied: usersNamed("ann"), unsettled: usersNamed("eve") };
    await expect(clock.run(record.save(next))).rejects.toThrow("interrupted");
    const { applied, unsettled } = record.ledger;
    expect([...new Map([...applied, ...unsettled]).keys()].sort()).toEqual([...usersNamed("ann", "eve").keys()]);
  }
});

test("texts that an administrator has added to the role are ignored", async () => {
  const { clock, role, record } = await open();
  for (const text of ["anything", "version of nothing", "applied\n{"]) await clock.run(role.add(text));
  expect([record.current, record.ledger]).toEqual([undefined, EMPTY_LEDGER]);
});
