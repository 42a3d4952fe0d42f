/** Runs in the browser: the TypeScript client at the page's own origin. It logs each key once, for main.ts. */

import { connect } from "../../../src/client/mod.ts";

const etcd = connect(location.origin);
const logged = new Set<string>();
// A second watch joins the stream of the first by a call of its own.
await etcd.observe("config/other/");
const config = await etcd.observe("config/");
setInterval(() => {
  for (const key of config.keys()) {
    if (!logged.has(key)) console.log(JSON.stringify({ entries: [{ key }] }));
    logged.add(key);
  }
}, 50);
