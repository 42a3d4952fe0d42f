import { expect, test } from "bun:test";
import { join } from "node:path";

test("a page that only gets and observes leaves out the rest of the client", async () => {
  const page = `import { connect } from ${JSON.stringify(join(import.meta.dirname, "../../src/client/mod.ts"))};
    const etcd = connect("a");
    console.log(await etcd.get("a"), await etcd.observe("a"));`;
  const { outputs } = await Bun.build({ entrypoints: ["/page.js"], files: { "/page.js": page }, minify: true });
  console.log(`the minified page takes ${(outputs[0].size / 1000).toFixed(1)} kB`);
  const code = await outputs[0].text();
  const names = ["etcdserverpb.KV", "RoleGrantPermission", "MemberPromote", "node:http2"];
  expect(names.filter((name) => code.includes(name))).toEqual(["etcdserverpb.KV"]);
});
