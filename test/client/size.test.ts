import { expect, test } from "bun:test";
import { join } from "node:path";

test("a page that only gets and observes takes less than 100 kB", async () => {
  const page = `import { connect } from ${JSON.stringify(join(import.meta.dirname, "../../src/client/mod.ts"))};
    const etcd = connect("a");
    console.log(await etcd.get("a"), await etcd.observe("a"));`;
  const { outputs } = await Bun.build({ entrypoints: ["/page.js"], files: { "/page.js": page }, minify: true });
  expect(outputs[0].size).toBeLessThan(100_000);
});
