import { test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { makeConfig, parseArguments, Settings } from "../../../src/config/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { Fronts } from "../../../src/server/fronts/mod.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { until } from "../../harness/until.ts";

function open(port: number): Promise<Fronts> {
  const settings = new Settings();
  const url = `http://127.0.0.1:${port}`;
  parseArguments([`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`], settings);
  const { listenClientUrls: urls, budget } = makeConfig(settings);
  const unused = { httpUrls: [], security: undefined, onHandshakeRefused: undefined };
  return Fronts.open({ ...unused, urls, budget, count: 2, sharesPorts: false, log: silentLogger });
}

/** A thread may end between the listing and the read. */
function untilThreadCount(count: number): Promise<boolean> {
  const isFront = (id: string) => readFileSync(`/proc/self/task/${id}/comm`, "utf8").startsWith("front ");
  const hasCount = () => readdirSync("/proc/self/task").filter(isFront).length === count;
  return until(hasCount, `${count} front threads`, { retriesErrors: true, timeoutMs: 10_000 });
}

test("threads end with their member, or before the next one starts on their port", async () => {
  const [port] = await freePorts(1);
  await (await open(port)).stop(0);
  const next = await open(port);
  await untilThreadCount(2);
  await next.stop(10_000);
  await next.terminate();
  await untilThreadCount(0);
});
