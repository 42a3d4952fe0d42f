/**
 * A part of `npm run test:browser`: the standard clients of web pages, in Chromium and Firefox, with their defaults.
 * CHROMIUM and FIREFOX name the browsers, if they are not on the PATH.
 *
 *     --only rpc,keys,life   only these stories
 */

import process from "node:process";
import { parseArgs } from "node:util";
import { TemporaryHost } from "../../interop/cluster/host.ts";
import { builtExecutable } from "../../runner/mod.ts";
import { CHROMIUM, FIREFOX } from "../browsers.ts";
import { keys } from "./keys.ts";
import { life } from "./life.ts";
import { rpc } from "./rpc.ts";
import { Site } from "./site.ts";

const { only } = parseArgs({ options: { only: { type: "string" } } }).values;
const site = new Site(await TemporaryHost.create([builtExecutable()]), [CHROMIUM, FIREFOX]);
// The browsers have process groups of their own, and would outlive this process.
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => site.end().finally(() => process.exit(1)));
}
try {
  // A browser that is starting would take the CPU from the members.
  await Promise.all(site.visitors.map(({ named }) => named.call("fetch", "/")));
  // They mostly wait, for heartbeats and for reconnections.
  const stories = [rpc, keys, life].filter(({ name }) => only?.split(",").includes(name) ?? true);
  await Promise.all(stories.map((story) => story(site)));
} finally {
  await site.end();
}
console.log(site.failureCount === 0 ? "the checks of stock clients passed" : `${site.failureCount} checks failed`);
process.exit(site.failureCount === 0 ? 0 : 1);
