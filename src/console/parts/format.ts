/** Numbers, sizes and times as all screens write them. */

import { formatSize, parseSize } from "../../base/text/size.ts";

const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

export function count(value: bigint | number): string {
  return numbers.format(value);
}

/** Formats a count with its noun, as in "1 key" or "1,500 keys". */
export function counted(value: bigint | number, one: string, many = `${one}s`): string {
  return `${count(value)} ${Number(value) === 1 ? one : many}`;
}

export function size(bytes: bigint | number): string {
  return formatSize(Math.round(Number(bytes)));
}

/** Formats a size for an input field: the shortest text with a unit that parses to exactly `bytes`. */
export function exactSize(bytes: number): string {
  const texts = ["B", "kB", "KiB", "MB", "MiB", "GB", "GiB", "TB", "TiB"]
    .map((unit) => `${Number((bytes / parseSize(`1${unit}`)!).toFixed(3))} ${unit}`);
  return texts.filter((text) => parseSize(text) === bytes && !text.startsWith("0."))
    .reduce((best, text) => text.length <= best.length ? text : best, `${bytes} B`);
}

export function ms(value: number): string {
  if (value >= 10_000) return `${(value / 1000).toFixed(1)} s`;
  return value >= 10 ? `${count(value)} ms` : `${Math.round(value * 10) / 10} ms`;
}

const UNITS = [["day", 86_400], ["hour", 3600], ["minute", 60], ["second", 1]] as const;

/** Formats a duration in its largest whole unit, as in "12 days" or "1 minute". */
export function duration(seconds: number): string {
  const [unit, size] = UNITS.find(([, size]) => seconds >= size) ?? UNITS[3];
  return counted(Math.max(0, Math.floor(seconds / size)), unit);
}

export function ago(timeMs: bigint | number): string {
  const seconds = (Date.now() - Number(timeMs)) / 1000;
  return seconds < 2 ? "just now" : `${duration(seconds)} ago`;
}

const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const calendar = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });
const minutes = new Intl.DateTimeFormat("en", { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

/** Formats a date and time. The date is omitted if it is today. */
export function time(timeMs: bigint | number): string {
  const date = new Date(Number(timeMs));
  return (date.toDateString() === new Date().toDateString() ? clock : calendar).format(date);
}

const day = new Intl.DateTimeFormat("en", {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  hourCycle: "h23",
});

/** Formats a time for a table column: "14:05:09" for today, and "Dec 23, 14:05" for other days. */
export function shortTime(timeMs: bigint | number): string {
  const date = new Date(Number(timeMs));
  return (date.toDateString() === new Date().toDateString() ? clock : day).format(date);
}

/** Formats an ID in hexadecimal, as etcdctl does. */
export function id(value: bigint): string {
  return BigInt.asUintN(64, value).toString(16);
}

/** Formats a time as "14:05". */
export function minute(timeMs: number): string {
  return minutes.format(timeMs);
}

/** Appends a sentence, if there is one. The server's messages end without a period. */
export function followedBy(text: string, sentence: string | undefined): string {
  return sentence === undefined ? text : `${text.trimEnd().replace(/\.$/, "")}. ${sentence}`;
}

export function sentence(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1);
}

/** Formats a share as "97 %". It is rounded down, as in the member's findings. */
export function percent(part: bigint, whole: bigint): string {
  return `${whole === 0n ? 0 : part * 100n / whole} %`;
}
