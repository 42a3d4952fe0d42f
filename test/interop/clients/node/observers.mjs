// node observers.mjs MODULE COUNT URL...: idle clients of Keelson's MODULE, each with one URL and one observer.
// On SIGTERM it exits with 0 if all observers are still current.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

/** Clients that start together would send their probes together, and a member would serve those in one batch. */
const START_GAP_MS = 8;

const [module, count, ...urls] = process.argv.slice(2);
const { connect } = await import(module);
const observers = await Promise.all(Array.from({ length: Number(count) }, async (_, i) => {
  await sleep(i * START_GAP_MS);
  return await connect(urls[i % urls.length]).observe("config/");
}));
process.on("SIGTERM", () => {
  const staleCount = observers.filter(({ isCurrent }) => !isCurrent).length;
  console.log(`${staleCount} observers are not current`);
  process.exit(staleCount === 0 ? 0 : 1);
});
console.log("all are observing");
