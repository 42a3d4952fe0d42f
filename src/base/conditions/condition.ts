/**
 * A condition is a state of a member that an operator should know: a code, a severity and facts. Its texts are derived
 * from these by `table.ts`, and no code may depend on the texts. `older_texts.ts` converts the few messages that
 * come without a code.
 */

import { formatDuration } from "../text/duration.ts";
import { parseJson } from "../text/json_text.ts";
import { formatSize } from "../text/size.ts";
import { CERTIFICATE_WARNING_DAYS, daysUntil, isRetentionShort, SHORT_RETENTION_GRACE_MS } from "../thresholds.ts";
import { type Impairment, IMPAIRMENT_CODES, IMPAIRMENTS, OUT_OF_SERVICE } from "./impairments.ts";
import { AUTOPILOT_ROWS, type Effect, type Row, ROWS, SHORTFALL, STATUS_ROWS } from "./table.ts";

export type ConditionCode = keyof typeof ROWS;
export type Facts = Readonly<Record<string, string | number | readonly string[] | undefined>>;

/** A condition's JSON form is frozen. It includes the texts, so that the CLI can show codes from a later release. */
export interface Condition {
  readonly code: ConditionCode;
  /** "problem": something does not work; "warning": it may soon not; "fine": nothing needs to be done. */
  readonly severity: "problem" | "warning" | "fine";
  /** Set if the condition makes `status` fail. */
  readonly effect?: Effect;
  readonly facts: Facts;
  readonly text: string;
  readonly remedy?: string;
}

type NamesIn<Text> = Text extends `${infer Before}[${string}]${infer After}` ? NamesIn<Before> | NamesIn<After>
  : Text extends `${string}{${infer Name}}${infer After}` ? Name | NamesIn<After>
  : never;
type Typed<Name> = Name extends `${string}${"Bytes" | "Ms" | "Count" | "Revision"}` ? number : NonNullable<Facts[""]>;
/** The facts that the text templates of a code require. Callers may pass more. */
export type FactsOf<C extends ConditionCode> = {
  readonly [Name in Exclude<NamesIn<(typeof ROWS)[C][number]>, keyof typeof PLACEHOLDERS>]: Typed<Name>;
};

/** What a remedy says in the place of a fact that only an observer adds. See `withRevision`. */
const PLACEHOLDERS = { upTo: "REVISION" } as const;

export function condition<C extends ConditionCode>(code: C, facts: FactsOf<C> & Facts): Condition {
  return conditionOf(code, facts);
}

/** Like `condition`, without type-checking the facts. Use it when they come from storage or are unknown. */
export function conditionOf(code: ConditionCode, facts: Facts = {}): Condition {
  const [level, text, remedy]: Row = ROWS[code];
  const rank = level === "conflict" || level === "refusal" || level === "lapse"
    ? { severity: "problem", effect: level } as const
    : { severity: level };
  return {
    code,
    ...rank,
    facts,
    text: fill(text, facts),
    remedy: remedy && fill(remedy, { ...PLACEHOLDERS, ...facts }),
  };
}

/** Puts the cluster's current revision into a remedy that advises a compaction, so that its command works as printed. */
export function withRevision<One extends Condition>(one: One, revision: number): One {
  const template = (ROWS[one.code] as Row | undefined)?.[2];
  if (one.remedy === undefined || !template?.includes("{upTo}")) return one;
  return { ...one, remedy: fill(template, { ...one.facts, upTo: revision }) };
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

/** Returns the warning for a backup's retention that is implausibly short, or is about to replace `earlierMs`. */
export function retentionCondition(retentionMs: number, earlierMs?: number): Condition | undefined {
  if (!isRetentionShort(retentionMs) && earlierMs === undefined) return undefined;
  return condition("BACKUP_RETENTION_SHORT", { retentionMs, earlierMs, graceMs: SHORT_RETENTION_GRACE_MS });
}

export function find(conditions: readonly Condition[], ...codes: ConditionCode[]): Condition | undefined {
  return conditions.find(({ code }) => codes.includes(code));
}

export const isConflict = ({ effect }: Condition): boolean => effect === "conflict";
export const isAutopilots = ({ code }: Condition): boolean => code in AUTOPILOT_ROWS;

const PRIVATE_CODES: readonly string[] = [
  "USERS_FILE_DOUBTFUL",
  "USERS_FILE_REFUSED",
  "GRANTS_UNDECLARED",
  "COMPACTION_DENIED",
  "SETTING_DOUBTFUL",
  "SETTING_NOTED",
  "KEY_FILE_FAILING",
  "BACKUP_KEY_UNUSABLE",
  "BACKUP_ROTATION_FAILING",
  "CLIENT_CERTIFICATE_EXPIRING",
  "CLIENT_CERTIFICATE_REFUSED",
  "CLIENT_DISTRUSTS_MEMBER",
] satisfies ConditionCode[];

/** Returns whether only root may see a condition's facts, because they name users, roles, keys, files or settings. */
export function hasPrivateFacts({ code }: { readonly code: string }): boolean {
  return PRIVATE_CODES.includes(code);
}

export function withoutPrivateFacts(one: Condition): Condition {
  return hasPrivateFacts(one) ? conditionOf(one.code) : one;
}

/** Applies `withoutPrivateFacts` to a list of conditions in JSON. Returns "" for any other text. */
export function jsonWithoutPrivateFacts(json: string): string {
  const conditions = asConditions(parseJson(json));
  return conditions === undefined ? "" : JSON.stringify(conditions.map(withoutPrivateFacts));
}

/** Returns whether a member waits to join only because its cluster already has its full size. */
export function isSpare(conditions: readonly Condition[]): boolean {
  return conditions.filter(isAutopilots).map(({ code }) => code).join() === "SPARE";
}

/** The fact that marks a condition which a member reports before it has become an impairment. */
export const TOLERATED: Facts = { tolerated: "yes" };

/** Returns the impairments that a member's conditions show, each with its condition's facts. */
export function impairmentsIn(conditions: readonly Condition[]): (Impairment & Pick<Condition, "facts">)[] {
  return IMPAIRMENT_CODES.flatMap((code) => {
    const facts = find(conditions, code)?.facts;
    return facts === undefined || facts.tolerated ? [] : { ...IMPAIRMENTS[code], facts };
  });
}

/** The conditions that explain best why a member serves no clients; none if it does. */
export function obstaclesIn(conditions: readonly Condition[]): Condition[] {
  if (find(conditions, "OPENING", "STARTING", ...OUT_OF_SERVICE) === undefined) return [];
  const is = (wanted: ConditionCode) => ({ code }: Condition) => code === wanted;
  const codes = [
    "QUARANTINED",
    "QUORUM_LOST",
    "FALLING_BEHIND",
    "DISK_TOO_SLOW",
    "USERS_FILE_AWAITED",
    "STARTING",
  ] as const;
  const order = [isConflict, ...codes.map(is), isAutopilots];
  return conditions.filter(order.find((test) => conditions.some(test)) ?? is("OPENING"));
}

/** Formats the result of `obstaclesIn` as one line. */
export function obstacleText(conditions: readonly Condition[]): string {
  return obstaclesIn(conditions).map((one) => {
    if (one.code === "QUORUM_LOST") return fill(`waiting for a quorum: ${SHORTFALL}`, one.facts);
    return one.code === "FALLING_BEHIND" ? statusErrorsOf([conditionOf(one.code)])[0] : sentenceOf(one);
  }).join("; ");
}

/** Returns a condition's text, followed by the remedy if it is a problem. */
export function sentenceOf(one: Condition): string {
  const { severity, remedy } = one;
  return headOf(one) + (severity === "problem" && remedy ? `. ${remedy[0].toUpperCase()}${remedy.slice(1)}` : "");
}

/** Returns a condition's text. A conflict gets the prefix "conflict: ", by which earlier CLI releases recognize it. */
export function headOf(one: Condition): string {
  return isConflict(one) ? `conflict: ${one.text}` : one.text;
}

/** Returns the texts of those conditions that Keelson adds to the `errors` field of a Status response. */
export function statusErrorsOf(conditions: readonly Condition[]): string[] {
  return conditions.filter(({ code }) => code in STATUS_ROWS).map(({ text }) => `keelson: ${text}`);
}

/** Returns a parsed JSON value as a list of conditions, or undefined if it does not have that shape. */
export function asConditions(value: unknown): Condition[] | undefined {
  const isValid = (one: Partial<Condition> | null) =>
    [one?.code, one?.text, one?.remedy ?? ""].every((text) => typeof text === "string") &&
    ["problem", "warning", "fine"].includes(one!.severity!) && one!.facts instanceof Object;
  return Array.isArray(value) && value.every(isValid) ? value : undefined;
}
