/** Runs in Node.js and in the browser. It starts and ends the clients that `Fleet` orders, and reports what they see. */

import type { Client } from "../../../src/client/mod.ts";

const POLL_MS = 100;

export type Kind = "gRPC" | "Connect" | "observe" | "EventSource";

export interface Order {
  readonly id: string;
  readonly kind: Kind;
  readonly url: string;
  readonly prefix: string;
}

export interface Report {
  state: "starting" | "running" | "ended";
  /** The wall time at which each key has arrived. */
  readonly arrivals: Record<string, number>;
  readonly problems: string[];
}

/** Resolves, once the client runs, to a function that ends it. */
export type Start = (order: Order, report: Report) => Promise<() => unknown>;

export async function runAgent(fleetUrl: string, start: Start): Promise<never> {
  const reports: Record<string, Report> = {};
  const ends = new Map<string, () => unknown>();
  async function advance(report: Report, state: Report["state"], step: () => unknown): Promise<void> {
    await Promise.resolve().then(step).catch((error) => report.problems.push(String(error)));
    report.state = state;
  }
  for (;;) {
    const body = JSON.stringify(reports);
    for (const [id, { state }] of Object.entries(reports)) if (state === "ended") delete reports[id];
    const orders = await (await fetch(fleetUrl, { method: "POST", body })).json() as Order[];
    for (const order of orders.filter(({ id }) => !(id in reports))) {
      const report: Report = reports[order.id] = { state: "starting", arrivals: {}, problems: [] };
      void advance(report, "running", async () => ends.set(order.id, await start(order, report)));
    }
    for (const [id, end] of ends) {
      if (orders.some((order) => order.id === id)) continue;
      ends.delete(id);
      void advance(reports[id], "ended", end);
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

export async function observe(client: Client, { prefix }: Order, { arrivals }: Report): Promise<void> {
  const map = await client.observe(prefix);
  const note = (): void => {
    if (map.isCurrent) { for (const key of map.keys()) arrivals[key] ??= Date.now(); }
  };
  map.subscribe(note);
  note();
}
