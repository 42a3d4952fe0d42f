/** Our etcdctl against a real member. Every text and exit code is compared with etcd's own by `npm run test:interop`. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { CuttingProxy } from "../../client/cutting_proxy.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { until } from "../../harness/until.ts";
import { runTool, type ToolOptions } from "../tool.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startServer();
});
afterAll(() => server.stop());

function ctl(args: string[], options: ToolOptions = {}) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}`, ...options.environment };
  return runTool(args, { program: "keelson", ...options, environment });
}

test("what was put is read, in the forms that scripts read", async () => {
  expect(await ctl(["put", "greeting", "hello"])).toMatchObject({ code: 0, out: "OK\n", error: "" });
  expect((await ctl(["put", "piped"], { input: "from a pipe" })).out).toBe("OK\n");
  expect((await ctl(["get", "greeting"])).out).toBe("greeting\nhello\n");
  expect((await ctl(["get", "", "--prefix", "--print-value-only"])).out).toBe("hello\nfrom a pipe\n");
  const { kvs, count } = JSON.parse((await ctl(["get", "greeting", "-w", "json"])).out);
  expect([count, atob(kvs[0].value)]).toEqual([1, "hello"]);
  expect((await ctl(["get", "greeting", "--hex"])).out).toBe(
    "\\x67\\x72\\x65\\x65\\x74\\x69\\x6e\\x67\n\\x68\\x65\\x6c\\x6c\\x6f\n",
  );
  expect((await ctl(["del", "piped", "--prev-kv"])).out).toBe("1\npiped\nfrom a pipe\n");
});

test("a transaction is read line by line", async () => {
  const input = `value("greeting") = "hello"\n\nput "two words" 'and \\n no escape'\nget greeting\n\n\n`;
  expect(await ctl(["txn"], { input })).toMatchObject({ code: 0, out: "SUCCESS\n\nOK\n\ngreeting\nhello\n" });
  expect((await ctl(["get", "two words"])).out).toBe("two words\nand \\n no escape\n");
  expect(await ctl(["txn"], { input: "nonsense\n" })).toMatchObject({ code: 3, out: "" });
});

test("a lease, a lock and an election come and go", async () => {
  const id = /lease ([0-9a-f]{16}) granted/.exec((await ctl(["lease", "grant", "60"])).out)![1];
  await ctl(["put", "leased", "x", `--lease=${id}`]);
  expect((await ctl(["lease", "timetolive", id, "--keys"])).out).toMatch(/attached keys\(\[leased\]\)\n$/);
  expect((await ctl(["lease", "revoke", id])).out).toBe(`lease ${id} revoked\n`);
  expect((await ctl(["get", "leased"])).out).toBe("");
  expect(await ctl(["lock", "door", "--", "sh", "-c", 'test -n "$ETCD_LOCK_KEY" && exit 3'])).toMatchObject({
    code: 3,
    error: "Error: exit status 3\n",
  });
  const elected = await ctl(["elect", "office", "me"], {
    interruptWhen: (output) => until(() => output().endsWith("me\n")),
  });
  expect([elected.code, elected.out]).toEqual([0, expect.stringMatching(/^office\/[0-9a-f]+\nme\n$/)]);
  expect((await ctl(["get", "", "--prefix", "--keys-only"])).out).not.toMatch(/door|office/);
});

test("a keep-alive renews its lease until that has ended", async () => {
  const id = /lease ([0-9a-f]{16}) granted/.exec((await ctl(["lease", "grant", "3"])).out)![1];
  const { code, out } = await ctl(["lease", "keep-alive", id], {
    onOutput: (text) => text.includes("keepalived") && ctl(["lease", "revoke", id]),
  });
  expect([code, out]).toEqual([0, expect.stringMatching(/^(.* keepalived with TTL\(3\)\n)+.* expired or revoked.\n$/)]);
});

test("a keep-alive outlasts an outage that is longer than --dial-timeout, and shorter than the TTL", async () => {
  const id = /lease ([0-9a-f]{16}) granted/.exec((await ctl(["lease", "grant", "3"])).out)![1];
  const balancer = await CuttingProxy.start(server.port);
  const interrupt = async () => {
    await ctl(["lease", "revoke", id]);
    balancer.onRequest = () => balancer.acceptedCount < 6 && balancer.cut();
  };
  const { code, out } = await ctl(["lease", "keep-alive", id, "--dial-timeout", "0s"], {
    environment: { ETCDCTL_ENDPOINTS: balancer.url },
    onOutput: (text) => text.includes("keepalived") && interrupt(),
  });
  balancer.close();
  expect([code, out]).toEqual([0, expect.stringContaining("expired or revoked")]);
});

test("a watch of what is forgotten says so and ends", async () => {
  const { header: { revision } } = JSON.parse((await ctl(["put", "old", "1", "-w", "json"])).out);
  await ctl(["compaction", String(revision)]);
  expect(await ctl(["watch", "old", "--rev", "2"])).toMatchObject({
    code: 5,
    error: "watch was canceled (etcdserver: mvcc: required revision has been compacted)\n" +
      "Error: watch is canceled by the server\n",
  });
});

test("an error says which layer failed, and at once where that is known", async () => {
  const at = (endpoint: string) => ({ environment: { ETCDCTL_ENDPOINTS: endpoint, ETCDCTL_COMMAND_TIMEOUT: "1s" } });
  const refused = await ctl(["get", "x"], at("127.0.0.1:1"));
  expect([refused.code, refused.error]).toEqual([
    1,
    "Error: context deadline exceeded\n" +
    "127.0.0.1:1 refuses connections: no member is listening there.\n" +
    "Start one with `keelson`, or choose another with --endpoints.\n",
  ]);
  const unhealthy = await ctl(["endpoint", "health"], at("127.0.0.1:1"));
  expect([unhealthy.code, unhealthy.error]).toEqual([
    1,
    "127.0.0.1:1 is unhealthy: failed to commit proposal: context deadline exceeded\nError: unhealthy cluster\n",
  ]);
  expect((await ctl(["endpoint", "health"], { ...at("127.0.0.1:1"), isTerminal: true })).error).toContain(
    "Error: unhealthy cluster\n127.0.0.1:1 refuses connections",
  );
  expect(await runTool(["get", "x", "--endpoints", ""], { program: "keelson" })).toMatchObject({
    code: 2,
    error: "Error: etcdclient: no available endpoints\n",
  });
  expect((await ctl(["get", "x"], at("ftp://x"))).error).toMatch(/^Error: "ftp:\/\/x" is not an endpoint/);
});
