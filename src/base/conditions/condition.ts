/**
 * A condition is a state of a member that an operator should know: a code, a severity and facts. Its texts are derived from
 * these by `table.ts`, and nothing is decided by them. `older_texts.ts` makes conditions of what etcd and earlier releases say.
 */

import { formatDuration } from "../text/duration.ts";
import { formatSize } from "../text/size.ts";
import { CERTIFICATE_WARNING_DAYS, daysUntil } from "../thresholds.ts";
import { AUTOPILOT_ROWS, type Row, ROWS, SHORTFALL, STATUS_ROWS } from "./table.ts";

export type ConditionCode = keyof typeof ROWS;
export type Facts = Readonly<Record<string, string | number | readonly string[] | undefined>>;

/** As JSON it is frozen. It carries its texts, so that a command can show a code of a later release. */
export interface Condition {
  readonly code: ConditionCode;
  /** "problem": something does not work; "warning": it may soon not; "fine": nothing needs to be done. */
  readonly severity: "problem" | "warning" | "fine";
  /** Why `status` fails for it: data cannot serve together, or puts are refused. */
  readonly effect?: "conflict" | "refusal";
  readonly facts: Facts;
  readonly text: string;
  readonly remedy?: string;
}

type NamesIn<Text> = Text extends `${infer Before}[${string}]${infer After}` ? NamesIn<Before> | NamesIn<After>
  : Text extends `${string}{${infer Name}}${infer After}` ? Name | NamesIn<After>
  : never;
type Typed<Name> = Name extends `${string}${"Bytes" | "Ms" | "Count" | "Revision"}` ? number : NonNullable<Facts[""]>;
/** The facts that the row of a code needs. It may be given more. */
export type FactsOf<C extends ConditionCode> = { readonly [Name in NamesIn<(typeof ROWS)[C][number]>]: Typed<Name> };

export function condition<C extends ConditionCode>(code: C, facts: FactsOf<C> & Facts): Condition {
  return conditionOf(code, facts);
}

/** For facts that were recorded, or are not known. */
export function conditionOf(code: ConditionCode, facts: Facts = {}): Condition {
  const [level, text, remedy]: Row = ROWS[code];
  const rank = level === "conflict" || level === "refusal"
    ? { severity: "problem", effect: level } as const
    : { severity: level };
  return { code, ...rank, facts, text: fill(text, facts), remedy: remedy && fill(remedy, facts) };
}

export function fill(template: string, facts: Facts): string {
  const FACT = /\{(\w+)\}/g;
  const isKnown = (part: string) => [...part.matchAll(FACT)].every(([, name]) => facts[name] !== undefined);
  return template.replace(/\[([^[\]]*)\]/g, (_, part) => isKnown(part) ? part : "")
    .replace(/(\{(\w+)\}[a-z ]+)\(s\)/g, (_, words, name) => facts[name] === 1 ? words : `${words}s`)
    .replace(FACT, (_, name: string) => {
      const fact = facts[name];
      if (typeof fact !== "number") return [fact].flat().join(", ");
      if (name.endsWith("Ms")) return formatDuration(Number(fact.toFixed(fact < 1 ? 2 : 1)));
      return name.endsWith("Bytes") ? formatSize(Math.ceil(fact)) : String(fact);
    });
}

export function certificateCondition(remainingMs: number, file?: string): Condition {
  const dayCount = daysUntil(remainingMs, 0);
  if (dayCount < 0) return condition("CERTIFICATE_EXPIRED", { file });
  return condition(dayCount < CERTIFICATE_WARNING_DAYS ? "CERTIFICATE_EXPIRING" : "CERTIFICATE_VALID", {
    dayCount,
    file,
  });
}

export function find(conditions: readonly Condition[], ...codes: ConditionCode[]): Condition | undefined {
  return conditions.find(({ code }) => codes.includes(code));
}

export const isConflict = ({ effect }: Condition): boolean => effect === "conflict";
export const isAutopilots = ({ code }: Condition): boolean => code in AUTOPILOT_ROWS;

/** It waits only because its cluster is complete. */
export function isSpare(conditions: readonly Condition[]): boolean {
  return conditions.filter(isAutopilots).map(({ code }) => code).join() === "SPARE";
}

/** The conditions that explain best why a member serves no clients; none if it does. */
export function obstaclesIn(conditions: readonly Condition[]): Condition[] {
  if (find(conditions, "OPENING", "STARTING", "QUARANTINED", "FALLING_BEHIND") === undefined) return [];
  const is = (wanted: ConditionCode) => ({ code }: Condition) => code === wanted;
  const order = [isConflict, is("QUARANTINED"), is("QUORUM_LOST"), is("FALLING_BEHIND"), is("STARTING"), isAutopilots];
  return conditions.filter(order.find((test) => conditions.some(test)) ?? is("OPENING"));
}

/** Those conditions in one line. Commands of earlier releases recognize its beginning or its end. */
export function obstacleText(conditions: readonly Condition[]): string {
  return obstaclesIn(conditions).map((one) => {
    if (one.code === "QUORUM_LOST") return fill(`waiting for a quorum: ${SHORTFALL}`, one.facts);
    return one.code === "FALLING_BEHIND" ? statusErrorsOf([conditionOf(one.code)])[0] : sentenceOf(one);
  }).join("; ");
}

/** Its text, and for a problem also the remedy. */
export function sentenceOf(one: Condition): string {
  const { severity, remedy } = one;
  return headOf(one) + (severity === "problem" && remedy ? `. ${remedy[0].toUpperCase()}${remedy.slice(1)}` : "");
}

/** Commands of earlier releases know a conflict by this word. */
export function headOf(one: Condition): string {
  return isConflict(one) ? `conflict: ${one.text}` : one.text;
}

/** Keelson's own errors in a Status response. */
export function statusErrorsOf(conditions: readonly Condition[]): string[] {
  return conditions.filter(({ code }) => code in STATUS_ROWS).map(({ text }) => `keelson: ${text}`);
}

/** The list in a member's JSON; undefined for anything else. */
export function asConditions(value: unknown): Condition[] | undefined {
  const isValid = (one: Partial<Condition> | null) =>
    [one?.code, one?.text, one?.remedy ?? ""].every((text) => typeof text === "string") &&
    ["problem", "warning", "fine"].includes(one!.severity!) && one!.facts instanceof Object;
  return Array.isArray(value) && value.every(isValid) ? value : undefined;
}

/** Undefined unless the text is JSON. */
export function jsonOf(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return JSON.parse(text) ?? undefined;
  } catch {
    return undefined;
  }
}
