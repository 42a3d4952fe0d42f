/** What the roles keelson:monitor and keelson:compactor let an operator's commands do, and what they do not. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { readRetainedHistory } from "../../../src/cli/health/retained_history.ts";
import { survey } from "../../../src/cli/overview/mod.ts";
import { CLIENT_FLAGS, readSettings } from "../../../src/connection/mod.ts";
import { privilegeRemedy } from "../../../src/connection/privilege_remedy.ts";
import { FlagValues, parseFlags } from "../../../src/terminal/command_line/mod.ts";
import { startServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

const VALUE = "the-hidden-value";
let server: Awaited<ReturnType<typeof startServer>>;

function ctl(line: string, isOutputTerminal = false) {
  const environment = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m" };
  return runTool(line.split(" "), { program: "keelson", environment, isOutputTerminal });
}

beforeAll(async () => {
  server = await startServer();
  const setUp = [
    ...["monitor", "compactor"].flatMap((name) => [
      `role add keelson:${name}`,
      `user add ${name}:word`,
      `user grant-role ${name} keelson:${name}`,
    ]),
    ...["user add root:word", "user grant-role root root", "user add other:word"],
    ...["namespace create shop --prefix /shop/", `put /shop/a ${VALUE}`, `put /shop/b ${VALUE}`],
    ...[`put /shop/a ${VALUE.repeat(100)}`, `put /shop/a ${VALUE}`, "auth enable"],
  ];
  for (const line of setUp) expect((await ctl(line)).code).toBe(0);
});
afterAll(() => server.stop());

test.each(["status", "status -w json", "doctor", "top --once", "top -w json", "clients -w json"])(
  "a monitor runs %s",
  async (line) => {
    const { out, error } = await ctl(`${line} --user monitor:word`);
    expect(out).not.toBe("");
    expect(out + error).not.toMatch(new RegExp(`permission denied|${VALUE}`));
  },
);

test.each(["namespace list", "namespace list -w json", "namespace usage /shop/"])(
  "a monitor gets the tenants from %s",
  async (line) => {
    expect(await ctl(`${line} --user monitor:word`)).toMatchObject({ code: 0, out: expect.stringContaining("shop") });
    expect((await ctl(`${line} --user other:word`)).out).not.toContain("shop ");
  },
);

test.each([
  ["monitor", "get /shop/a"],
  ["monitor", "history /shop/a"],
  ["monitor", "put /shop/a 1"],
  ["monitor", "compaction 2"],
  ["monitor", "namespace delete shop"],
  ["monitor", "user list"],
  ["compactor", "get /shop/a"],
  ["compactor", "put compact_rev_key 1"],
  ["compactor", "top --once"],
  ["compactor", "clients"],
  ["compactor", "defrag"],
])("a %s is denied %s", async (user, line) => {
  expect((await ctl(`${line} --user ${user}:word`)).error).toContain("permission denied");
});

test.each([
  ["top --once", "keelson:monitor"],
  ["namespace list", "keelson:monitor"],
  ["compaction 2", "keelson:compactor"],
])("a denied %s names the role %s", async (line, role) => {
  const { error } = await ctl(`${line} --user other:word`);
  expect(error).toContain(`user grant-role NAME ${role}`);
  expect(error).not.toContain("grant-permission");
});

test.each([["root", "/shop/a"], ["monitor", "/shop/a"], ["other", undefined]])(
  "for %s, doctor finds the key with the largest share of the history: %p",
  async (user, key) => {
    const flags = new FlagValues(CLIENT_FLAGS);
    parseFlags(["--endpoints", server.url, "--user", `${user}:word`, "--command-timeout", "2m"], flags);
    const settings = await readSettings(flags, { environment: {} } as never);
    const { shortHistory } = await readRetainedHistory({ ...await survey(settings), historyAgeMs: 1 }, settings);
    expect(shortHistory && utf8Text(shortHistory.key!.name)).toBe(key);
  },
);

test.each(["leases", "locks"])("%s tells a monitor, and not root, that rows are hidden", async (command) => {
  expect((await ctl(`${command} --user monitor:word`)).error).toContain("whose keys you may not read are hidden");
  expect((await ctl(`${command} --user root:word`)).error).toBe("");
});

test("a denied user who has the role is told of older members, and not to create it", async () => {
  const flags = new FlagValues(CLIENT_FLAGS);
  parseFlags(["--endpoints", server.url, "--user", "monitor:word", "--command-timeout", "2m"], flags);
  const remedy = await privilegeRemedy("monitor", await readSettings(flags, { environment: {} } as never));
  expect(remedy).toMatch(/^You have the role keelson:monitor.*0\.11\.0/s);
});

test("a compactor compacts until it loses the role", async () => {
  expect((await ctl("compaction 2 --user compactor:word")).code).toBe(0);
  await ctl("user revoke-role compactor keelson:compactor --user root:word");
  expect((await ctl("compaction 3 --user compactor:word")).error).toContain("permission denied");
});

test("only root and monitors learn who has renewed a lease, and its name is escaped", async () => {
  const user = "ren\x1bewer";
  const asRoot = (line: string) => ctl(`${line} --user root:word`);
  const id = (await asRoot("lease grant 600")).out.split(" ")[1];
  const setUp = [
    ...[`user add ${user}:word`, "role add jobs", "role grant-permission jobs readwrite job"],
    ...[`user grant-role ${user} jobs`, `put job 1 --lease ${id}`],
  ];
  for (const line of setUp) expect((await asRoot(line)).code).toBe(0);
  expect((await ctl(`lease keep-alive --once ${id} --user ${user}:word`)).code).toBe(0);
  expect((await ctl("leases --user root:word", true)).out).toContain("ren\\x1bewer at 127.0.0.1, ");
  const { code, out } = await ctl(`leases -w json --user ${user}:word`);
  expect([code, JSON.parse(out)]).toMatchObject([0, [{ id, renewedBy: null }]]);
});
