/** Runs in the browser: guests that follow a prefix. */

import { connect } from "../../../src/client/mod.ts";
import { observe, runAgent } from "./agent.ts";

await runAgent(location.hash.slice(1), async (order, report) => {
  if (order.kind === "observe") {
    const client = connect(order.url);
    await observe(client, order, report);
    return () => client.close();
  }
  const source = new EventSource(`${order.url}/kv?prefix=${order.prefix}&watch`);
  source.onmessage = ({ data }) => {
    for (const { key } of JSON.parse(data).entries) {
      if (key in report.arrivals) report.problems.push(`got ${key} twice`);
      report.arrivals[key] = Date.now();
    }
  };
  await new Promise((resolve) => source.addEventListener("synced", resolve));
  return () => source.close();
});
