/** Turns the responses of Inspect.Top into text. */

import { utf8 } from "../../base/bytes.ts";
import { keyText, withVisibleBlanks } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import type { Load, TopResponse } from "../messages/mod.ts";

/** The names of the values of keelson.v1.LoadKind. */
export const LOAD_KINDS = ["unknown", "user", "address", "key", "prefix", "otherClients"] as const;
export const LOAD_TITLES = ["Reads/s", "Writes/s", "Bytes/s", "Watchers", "Events/s", "Refusals/s"] as const;

/** Returns a load's figures in the order of LOAD_TITLES. */
export function loadCells({ reads, writes, bytes, watchers, events, refusals }: Load): string[] {
  const size = formatSize(Math.max(0, Math.round(bytes)));
  return [rateText(reads), rateText(writes), size, rateText(watchers), rateText(events), rateText(refusals)];
}

/** Returns a load's name, whatever bytes it has. A prefix ends in "*". */
export function loadName({ kind, name, address }: Load): string {
  const text = withVisibleBlanks(keyText(name));
  if (LOAD_KINDS[kind] === "otherClients") return "(other clients)";
  if (LOAD_KINDS[kind] === "user") return `user ${text}${address && ` at ${keyText(utf8(address))}`}`;
  if (LOAD_KINDS[kind] === "address") return `clients without a login at ${text}`;
  if (LOAD_KINDS[kind] !== "prefix") return text.replace(/\*$/, "\\x2a");
  return text === "" ? "(other keys)" : `${text}*`;
}

/** Says which members were measured, and how. */
export function loadScope(response: TopResponse): string {
  const { member_count: count, unheard_members: unheard, is_estimate, is_by_address } = response;
  const members = `${count} ${count === 1 ? "member" : "members"}`;
  const names = unheard.map((name) => keyText(utf8(name))).join(", ");
  const scope = unheard.length === 0
    ? members
    : `${count - unheard.length} of ${members}; no figures from ${names} (${
      is_by_address ? "down, etcd, or 0.11.0" : "down, or etcd"
    })`;
  return `Load of ${scope}.${is_estimate ? " The figures are estimates from a sample." : ""}`;
}

function rateText(rate: number): string {
  return String(Number(Math.max(0, rate).toFixed(rate < 10 ? 1 : 0)));
}
