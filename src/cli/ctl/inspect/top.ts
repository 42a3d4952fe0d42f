/** Implements the `top` command. */

import { keyText } from "../../../base/text/key_text.ts";
import { LOAD_KINDS, LOAD_TITLES, loadCells, loadName, loadScope } from "../../../client/inspect/mod.ts";
import { Inspect, type Load, type TopRequest, type TopResponse } from "../../../client/messages/mod.ts";
import { EtcdError } from "../../../client/mod.ts";
import { explain, KeelsonEndpoints, type Session } from "../../../connection/mod.ts";
import { pause, timeoutSignal } from "../../../io/system/clock/mod.ts";
import {
  badArguments,
  badFeature,
  CommandError,
  type Console,
  ExitCode,
  failed,
  Interruption,
  type Invocation,
} from "../../../terminal/command_line/mod.ts";
import { alignRight, columnWidth, harmlessJson } from "../../../terminal/output/mod.ts";
import { ENTER_SCREEN, inPlace, LEAVE_SCREEN } from "../../overview/mod.ts";
import { openListing } from "./listing.ts";

const ROWS_MAX = 100n;
/** A member takes this long to measure, and to give up on a peer that does not respond. */
const MEASURING_MS_MAX = 4000;
const RETRY_MS = 1000;

export async function top(invocation: Invocation): Promise<void> {
  const { console, flags } = invocation;
  const limit = flags.integer("limit");
  if (limit < 1n || limit > ROWS_MAX) throw badArguments(`--limit must be between 1 and ${ROWS_MAX}`);
  const by = flags.string("by");
  if (by !== "user" && by !== "address") throw badArguments("--by must be user or address");
  const request = { limit, by_address: by === "address" };
  const session = await openListing(invocation);
  const keelson = new KeelsonEndpoints(session, "its metrics count the calls of all clients together");
  const first = await session.checked(
    keelson.call((one) => measure(one, request)),
    ExitCode.ERROR,
    undefined,
    "monitor",
  );
  if (session.display.format === "json") console.out(`${harmlessJson(jsonOf(first))}\n`);
  else if (!console.isOutputTerminal || flags.boolean("once")) console.out(screenOf(first));
  else await follow(keelson, console, request, first);
}

/** Each measurement is a call of its own, so that it fails over and has a time limit like any other. */
async function measure({ caller, settings }: Session, request: TopRequest, stop?: AbortSignal): Promise<TopResponse> {
  const timeout = timeoutSignal(MEASURING_MS_MAX + settings.commandTimeoutMs);
  const signal = stop === undefined ? timeout : AbortSignal.any([timeout, stop]);
  for await (const response of caller.stream(Inspect.top, request, { signal })) {
    if (response.is_by_address === request.by_address) return response;
    throw badFeature("--by address needs a newer member than 0.11.0; pass one in --endpoints");
  }
  throw failed("the member sent no figures");
}

/** Refreshes the screen until Ctrl-C, even while the cluster is unreachable. */
async function follow(
  keelson: KeelsonEndpoints,
  console: Console,
  request: TopRequest,
  first: TopResponse,
): Promise<void> {
  using interruption = new Interruption(console);
  const { signal } = interruption;
  console.out(ENTER_SCREEN + inPlace(screenOf(first)));
  try {
    while (!signal.aborted) {
      try {
        console.out(inPlace(screenOf(await keelson.call((one) => measure(one, request, signal)))));
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof EtcdError || error instanceof CommandError)) throw error;
        const problem = error instanceof EtcdError
          ? await explain(error, keelson.session.settings, "monitor")
          : error.message;
        console.out(inPlace(`No figures: ${problem}\n`));
        await pause(RETRY_MS, signal);
      }
    }
  } finally {
    console.out(LEAVE_SCREEN);
  }
}

function screenOf(response: TopResponse): string {
  const titles = LOAD_TITLES.map((title) => title.toUpperCase());
  const rowOf = (load: Load): string[] => [...loadCells(load), loadName(load)];
  const clients = [[...titles, "CLIENT"], ...response.clients.map(rowOf), [...loadCells(response.total!), "(total)"]];
  const keys = [[...titles, "KEYS"], ...response.keys.map(rowOf)];
  const widths = titles.map((_, i) => columnWidth([...clients, ...keys].map((row) => row[i])));
  const linesOf = (rows: string[][]): string =>
    rows.map((row) => `${row.map((cell, i) => alignRight(cell, widths[i] ?? 0)).join("  ")}\n`).join("");
  return `${loadScope(response)}\n\n${linesOf(clients)}\n${linesOf(keys)}`;
}

function jsonOf({ clients, keys, total, is_estimate, member_count, unheard_members }: TopResponse): object {
  const round = (rate: number): number => Math.max(0, Math.round(rate * 100) / 100);
  const figuresOf = ({ reads, writes, bytes, watchers, events, refusals }: Load): object => ({
    readsPerSecond: round(reads),
    writesPerSecond: round(writes),
    bytesPerSecond: round(bytes),
    watchers: round(watchers),
    eventsPerSecond: round(events),
    refusalsPerSecond: round(refusals),
  });
  const rowOf = (load: Load): object => ({
    kind: LOAD_KINDS[load.kind],
    name: keyText(load.name),
    address: load.address || undefined,
    ...figuresOf(load),
  });
  return {
    clients: clients.map(rowOf),
    keys: keys.map(rowOf),
    total: figuresOf(total!),
    isEstimate: is_estimate,
    memberCount: member_count,
    unheardMembers: unheard_members,
  };
}
