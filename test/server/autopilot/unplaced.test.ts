import { expect, test } from "bun:test";
import { parseArguments, placeMember, Settings } from "../../../src/config/mod.ts";
import { awaitPlacement } from "../../../src/server/autopilot/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";

test("a member that is none of its peers yet serves its metrics, and frees the port once it is placed", async () => {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const settings = new Settings();
  parseArguments(["--cluster-peers", "db1,db2", "--listen-metrics-urls", url], settings);
  const machine = { hostName: "other", addresses: [], resolve: () => Promise.resolve([]) };
  const reasons: string[] = [];
  const placed = awaitPlacement(
    settings,
    (reason) => reasons.push(reason),
    (own) => placeMember(own, () => Promise.resolve([]), () => machine),
  );
  await until(() => reasons.length > 0);
  expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/^keelson_autopilot_waiting 1$/m);
  expect(await (await fetch(`${url}/readyz`)).text()).toContain("none of --cluster-peers resolves to this machine");
  machine.hostName = "db1";
  await placed;
  await expect(fetch(`${url}/metrics`)).rejects.toThrow();
});
