/** A change of a user or role touches only the users concerned, and remembered checks never outlast their basis. */
import { beforeEach, expect, spyOn, test } from "bun:test";
import { EMPTY_BYTES, utf8 } from "../../../src/base/bytes.ts";
import { leaseAccess } from "../../../src/state/apply/mod.ts";
import type { AuthStore } from "../../../src/state/auth/mod.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";

const NONE = { plain: "", hashed: "" };
const permission = (key: string, rangeEnd = "", type = 2) => ({ type, key: utf8(key), rangeEnd: utf8(rangeEnd) });
let keyspace: Keyspace;
let auth: AuthStore;

beforeEach(() => {
  keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 0 });
  auth = keyspace.auth;
  for (const [name, end] of [["ann", "b"], ["bob", "c"], ["root", "s"]]) {
    auth.addUser(name, NONE, undefined);
    auth.addRole(name);
    auth.grantPermission(name, permission(name[0], end));
    auth.grantRole(name, name);
  }
  auth.enable();
  expect(auth.takeChanges()).toBe("all");
});

const rangesOf = (name: string) => auth.permittedRanges(auth.requesterOf(name), "write");

test.each<[string, () => unknown, "gain" | "loss" | undefined]>([
  ["a new role", () => auth.addRole("new"), undefined],
  ["a further permission", () => auth.grantPermission("ann", permission("x")), "gain"],
  ["a further role", () => auth.grantRole("ann", "bob"), "gain"],
  ["a narrower permission", () => auth.grantPermission("ann", permission("a", "b", 0)), "loss"],
  ["a revoked permission", () => auth.revokePermission("ann", utf8("a"), utf8("b")), "loss"],
  ["a revoked role", () => auth.revokeRole("ann", "ann"), "loss"],
  ["a deleted role", () => auth.deleteRole("ann"), "loss"],
  ["a new password", () => auth.changePassword("ann", NONE), "loss"],
  ["a deleted user", () => auth.deleteUser("ann"), "loss"],
  ["a loss before a gain", () => [auth.revokeRole("ann", "ann"), auth.grantRole("ann", "ann")], "loss"],
])("%s concerns no other user", (_, change, kind) => {
  const [ranges, annRevision, bobRevision] = [rangesOf("bob"), auth.lossRevisionOf("ann"), auth.lossRevisionOf("bob")];
  change();
  expect(auth.takeChanges()).toEqual(new Map(kind && [["ann", kind]]));
  expect(rangesOf("bob")).toBe(ranges);
  expect([auth.lossRevisionOf("ann") !== annRevision, auth.lossRevisionOf("bob")]).toEqual([
    kind === "loss",
    bobRevision,
  ]);
});

test("a restored store knows who has a role", () => {
  auth.restore(auth.records());
  expect(auth.checkWrite(auth.requesterOf("ann"), utf8("a"), EMPTY_BYTES)).toBeUndefined();
  auth.deleteRole("ann");
  expect(auth.checkWrite(auth.requesterOf("ann"), utf8("a"), EMPTY_BYTES)).toBe("permission_denied");
  expect(auth.user("ann")!.roles).toEqual([]);
});

test("names are ordered by their UTF-8", () => {
  for (const name of ["😀", "\uff5e", "é"]) auth.addRole(name);
  expect(auth.roleNames()).toEqual(["ann", "bob", "root", "é", "\uff5e", "😀"]);
});

function leaseWithKeys(count: number) {
  keyspace.lessor.grant(1n, 60, 0);
  for (let i = 0; i < count; i++) keyspace.lessor.attach(1n, utf8(`a${i}`));
  return (name: string) => leaseAccess(keyspace, auth.requesterOf(name), 1n);
}

function finish<Result>(steps: Iterator<unknown, Result>): Result {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

test("the keys of a lease are checked once, and again after a foreign key or a lost permission", () => {
  const access = leaseWithKeys(100);
  using checks = spyOn(auth, "checkWrite");
  expect(finish(access("ann"))).toBeUndefined();
  keyspace.lessor.attach(1n, utf8("another"));
  auth.addRole("unrelated");
  expect([finish(access("ann")), checks.mock.calls.length]).toEqual([undefined, 100]);

  keyspace.lessor.attach(1n, utf8("b"));
  expect(finish(access("ann"))).toBe("permission_denied");
  keyspace.lessor.detach(1n, utf8("b"));
  expect([finish(access("bob")), finish(access("ann"))]).toEqual(["permission_denied", undefined]);
  auth.revokeRole("ann", "ann");
  expect(finish(access("ann"))).toBe("permission_denied");
});

test("a check in steps does not vouch for a key that was attached meanwhile", () => {
  const access = leaseWithKeys(10_000);
  const slow = access("ann");
  expect(slow.next().done).toBe(false);
  keyspace.lessor.attach(1n, utf8("b"));
  finish(slow);
  expect(finish(access("ann"))).toBe("permission_denied");
});
