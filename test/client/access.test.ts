/** A client with a password calls a member with authentication, while an administrator changes users and roles. */

import { afterAll, expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { Auth } from "../../src/client/messages/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
afterAll(() => server.stop());

const root = connectGrpc(server.url, { user: "root", password: "secret" });
afterAll(() => root.close());
await root.call(Auth.userAdd, { name: "root", password: "secret" });
await root.call(Auth.userGrantRole, { user: "root", role: "root" });
await root.call(Auth.roleAdd, { name: "app" });
const permission = { permType: 2, key: new TextEncoder().encode("app/"), range_end: new TextEncoder().encode("app0") };
await root.call(Auth.roleGrantPermission, { name: "app", perm: permission });
await root.call(Auth.userAdd, { name: "alice", password: "wonder" });
await root.call(Auth.userGrantRole, { user: "alice", role: "app" });
await root.call(Auth.enable, {});

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  test(`${name}, calls and watches go on with new tokens`, async () => {
    const alice = open(server.url, { user: "alice", password: "wonder" });
    const watch = alice.watch("app/");
    await watch.begun;
    for (let i = 0; i < 3; i++) {
      await alice.put("app/a", String(i));
      expect((await watch.next()).value).toMatchObject({ type: "put" });
      // After this change, earlier tokens are refused.
      await root.call(Auth.roleAdd, { name: `${name} ${i}` });
      await root.call(Auth.userChangePassword, { name: "alice", password: "wonder" });
    }
    await expect(alice.get("other")).rejects.toMatchObject({ code: "etcdserver: permission denied" });
    await expect(alice.watch("other").next()).rejects.toMatchObject({ code: "etcdserver: permission denied" });
    await expect(alice.watch("other").begun).rejects.toMatchObject({ code: "etcdserver: permission denied" });
    await alice.put("app/a", "last");
    expect((await watch.next()).value).toMatchObject({ type: "put" });
    alice.close();
  });

  test(`${name}, a token function is asked again when its token is refused, but not without end`, async () => {
    const tokens = ["stale.1", (await root.call(Auth.authenticate, { name: "alice", password: "wonder" })).token];
    using alice = open(server.url, { token: () => Promise.resolve(`${tokens.shift()}\n`) });
    await alice.put("app/a", "1");
    await alice.get("app/a");
    expect(tokens).toEqual([]);

    let count = 0;
    using stale = open(server.url, { token: () => `stale.${count++}` });
    const error = { code: "etcdserver: invalid auth token" };
    await expect(stale.get("app/a")).rejects.toMatchObject(error);
    await expect(stale.watch("app/").next()).rejects.toMatchObject(error);
    expect(count).toBe(6);

    using failing = open(server.url, { token: () => Promise.reject(new Error("no provider")) });
    await expect(failing.watch("app/").next()).rejects.toThrow("the token function failed: no provider");
  });

  test(`${name}, a map and a waiting lock outlast a token function that throws, and then returns a stale token`, async () => {
    const logIn = async () => (await root.call(Auth.authenticate, { name: "alice", password: "wonder" })).token;
    const first = await logIn();
    const held = await root.lock("app/lock");
    let count = 0;
    const token = () => ++count === 2 ? Promise.reject(new Error("offline")) : count < 6 ? first : logIn();
    await using alice = open(server.url, { token });
    const map = await alice.observe("app/");
    const waiting = alice.lock("app/lock");
    await map.until((now) => [...now.keys()].filter((key) => key.startsWith("app/lock/")).length === 2);
    await open(server.url, { token: first }).logout();
    await root.put("app/theme", name);
    await held.release();
    await map.until((now) => now.get("app/theme")?.text() === name);
    expect((await waiting).lost.aborted).toBe(false);
  });

  test(`${name}, logout releases the client's leases and ends its token, and reports no second success`, async () => {
    const { token } = await root.call(Auth.authenticate, { name: "alice", password: "wonder" });
    const alice = open(server.url, { token });
    using copy = open(server.url, { token });
    await alice.register("app/online", "1");
    const watch = copy.watch("app/other");
    await watch.begun;
    const ended = watch.next().catch((error) => error.status);
    await alice.logout();
    await expect(alice.logout()).rejects.toMatchObject({ status: "UNAUTHENTICATED" });
    expect([await ended, await root.get("app/online")]).toEqual(["UNAUTHENTICATED", undefined]);
  });

  test(`${name}, onToken gets the token of each login, with which another client continues`, async () => {
    const tokens: string[] = [];
    const alice = open(server.url, { user: "alice", password: "wonder", onToken: (token) => tokens.push(token) });
    await Promise.all([alice.put("app/a", "1"), alice.get("app/a")]);
    expect(tokens).toHaveLength(1);
    await open(server.url, { token: tokens[0] }).logout();
    await alice.put("app/a", "2");
    expect(tokens).toHaveLength(2);
    const reloaded = open(server.url, { token: tokens[1] });
    expect((await reloaded.get("app/a"))?.text()).toBe("2");
    await reloaded.logout();
    // This logout has to log in first.
    await alice.logout();
    expect(tokens).toHaveLength(2);
  });

  test(`${name}, an exception from onToken fails the request that has logged in, before it is sent`, async () => {
    const onToken = () => {
      throw new Error("no storage");
    };
    using alice = open(server.url, { user: "alice", password: "wonder", onToken });
    const error = { message: "onToken failed: no storage", applied: "no" };
    await expect(alice.put("app/unsent", "1")).rejects.toMatchObject(error);
    expect(await alice.get("app/unsent")).toBeUndefined();
    expect(() => open(server.url, { onToken: "token" as never })).toThrow("the option onToken");
  });

  test(`${name}, a login in the URL is used`, async () => {
    using alice = open(server.url.replace("//", "//alice:w%6Fnder@"));
    expect(await alice.put("app/a", "1")).toBeGreaterThan(0);
  });

  test(`${name}, a wrong password is an error, also for a watch`, async () => {
    const alice = open(server.url, { user: "alice", password: "wrong" });
    const error = { code: "etcdserver: authentication failed, invalid user ID or password" };
    await expect(alice.get("app/a")).rejects.toMatchObject(error);
    await expect(alice.watch("app/").next()).rejects.toMatchObject(error);
    alice.close();
  });
}
