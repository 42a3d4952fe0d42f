/** Runs in Node.js: services that log in, observe their configuration, register, and hold a lock, all with default settings. */

import { readFileSync } from "node:fs";
import process from "node:process";
import { connect as connectGrpc } from "../../../src/client/grpc/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { observe, runAgent } from "./agent.ts";

const LOGIN = { user: "service", password: "password" };
const tls = { ca: readFileSync("keelson-ca.crt", "utf8") };

await runAgent(process.argv[2], async (order, report) => {
  const client = order.kind === "gRPC" ? connectGrpc(order.url, { ...LOGIN, tls }) : connect(order.url, LOGIN);
  await observe(client, order, report);
  const registration = await client.register(`held/${order.id}/registration`, "here");
  const lock = await client.lock(`held/${order.id}/lock`);
  return async () => {
    if (lock.lost.aborted) report.problems.push(`lost its lock: ${lock.lost.reason}`);
    if (!registration.isRegistered) report.problems.push("is not registered");
    await lock.release().finally(() => client.close());
  };
});
