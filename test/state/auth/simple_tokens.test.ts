import { beforeEach, describe, expect, test } from "bun:test";
import { AuthStore, ROOT } from "../../../src/state/auth/mod.ts";

const HASHED = { plain: "", hashed: btoa("h") };
const TTL_MS = 10_000;

let store: AuthStore;

beforeEach(() => {
  store = new AuthStore(TTL_MS);
  store.addUser(ROOT, HASHED, undefined);
  store.grantRole(ROOT, ROOT);
  store.addUser("ann", HASHED, undefined);
  store.addUser("certified", HASHED, { noPassword: true });
  store.enable();
});

function login(username: string, nowMs = 0, tokenPrefix = username) {
  return store.authenticate(username, { tokenPrefix, index: 8, nowMs });
}

describe("a simple token", () => {
  test("names the entry before its own, as etcd's do, so that members of both kinds agree on it", () => {
    expect(login("ann", 0, "abc")).toEqual({ token: "abc.7" });
    expect(store.userOfToken("abc.7", 0)).toBe("ann");
    expect(store.userOfToken("abc.8", 0)).toBeUndefined();
  });

  test("is given to users with a password only, and only while access control is enabled", () => {
    expect(login("certified")).toBe("auth_failed");
    expect(login("nobody")).toBe("auth_failed");
    store.disable();
    expect(login("ann")).toBe("auth_not_enabled");
  });

  test("lives on as long as it is used", () => {
    login("ann");
    for (let nowMs = 0; nowMs < 5 * TTL_MS; nowMs += TTL_MS - 1) expect(store.userOfToken("ann.7", nowMs)).toBe("ann");
    expect(store.userOfToken("ann.7", 6 * TTL_MS)).toBeUndefined();
    expect(store.userOfToken("ann.7", 0)).toBeUndefined();
  });

  test("ends with its user, with the password, and with access control", () => {
    const endings: [string, () => void][] = [
      ["a new password", () => store.changePassword("ann", HASHED)],
      ["deletion", () => store.deleteUser("ann")],
      ["disabling", () => store.disable()],
    ];
    for (const [name, end] of endings) {
      login("ann");
      login(ROOT);
      end();
      expect([name, store.userOfToken("ann.7", 0)]).toEqual([name, undefined]);
      expect([name, store.userOfToken("root.7", 0)]).toEqual([name, name === "disabling" ? undefined : ROOT]);
      if (name === "deletion") store.addUser("ann", HASHED, undefined);
    }
    store.enable();
    expect(store.userOfToken("root.7", 0)).toBeUndefined();
  });
});
