/** Formats a survey of the cluster for a screen of 80 columns. */

import { styleText } from "node:util";
import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import { timeText } from "../../base/text/time_text.ts";
import { type Finding, findingsOf, isFailure, nameOf, summaryOf } from "../../cluster/membership/mod.ts";
import { alignLeft, columnWidth } from "../../terminal/output/mod.ts";
import { backupText } from "./backup_text.ts";
import type { Survey, SurveyedMember } from "./survey.ts";

export interface Style {
  readonly bold: (text: string) => string;
  readonly good: (text: string) => string;
  readonly bad: (text: string) => string;
  readonly warn: (text: string) => string;
}

/** Returns functions that color text for standard output. `styleText` honors NO_COLOR and the terminal's type. */
export function styleOf(isOutputTerminal: boolean): Style {
  const styled = (format: "bold" | "green" | "red" | "yellow") => (text: string) =>
    isOutputTerminal ? styleText(format, text, { stream: process.stdout }) : text;
  return { bold: styled("bold"), good: styled("green"), bad: styled("red"), warn: styled("yellow") };
}

/** A lag of fewer entries is not shown, because members report their indexes at slightly different times. */
const LAG_SHOWN_MIN = 100;
/** The screen shows only this many autopilot events. `--write-out=json` includes all of them. */
const AUTOPILOT_EVENTS_SHOWN = 10;
const HEADER = ["", "MEMBER", "ROLE", "VERSION", "LATENCY", "BEHIND", "DATA", "ENDPOINT"];

export function screenOf(survey: Survey, style: Style): string {
  const summary = summaryOf(survey);
  const newest = Math.max(0, ...survey.members.map(({ response }) => response?.commitIndex ?? 0));
  const rows = [HEADER, ...survey.members.map((member) => rowOf(member, newest))];
  const widths = HEADER.map((_, column) => columnWidth(rows.map((row) => row[column])));
  const lines = rows.map((row, index) => {
    const line = row.map((cell, column) => alignLeft(cell, widths[column])).join("  ").trimEnd();
    const isDown = index > 0 && survey.members[index - 1].response === undefined;
    return index === 0 ? style.bold(line) : isDown ? style.bad(line) : line;
  });
  const revision = Math.max(0, ...survey.members.map(({ response }) => response?.revision ?? 0));
  const findings = findingsOf(survey).filter(({ code }) => code !== "CLUSTER_DOWN");
  const verdict = isFailure(summary) ? style.bad(summary.text) : style.good(summary.text);
  const { clusterId } = survey;
  return [
    ...clusterId === undefined ? [verdict] : [
      `${verdict}.  Revision ${revision}, cluster ${clusterId.toString(16)}`,
      "",
      ...lines,
      "",
      ...historyLines(survey),
      `Backup: ${backupText(survey)}`,
    ],
    ...findings.length === 0 ? [] : [""],
    ...findingsLines(findings, style),
    ...autopilotLines(survey, style),
  ].map((line) => `${line}\n`).join("");
}

/** Returns no line if the history's reach is not known, as with etcd or without a login. */
function historyLines({ compactRevision, historyAgeMs }: Survey): string[] {
  if (compactRevision === undefined) return [];
  if (compactRevision === 0) return ["History: complete, never compacted"];
  const age = historyAgeMs === undefined ? "" : ` ${formatDuration(Math.ceil(historyAgeMs / 1000) * 1000)},`;
  return [`History: reaches back${age} to revision ${compactRevision}`];
}

/** Formats the most recent autopilot events, the oldest first. */
function autopilotLines({ autopilotEvents = [] }: Survey, style: Style): string[] {
  if (autopilotEvents.length === 0) return [];
  const lines = autopilotEvents.slice(0, AUTOPILOT_EVENTS_SHOWN).reverse().map(({ time_ms: timeMs, text, severity }) =>
    `${timeText(Number(timeMs))}  ${severity === 0 ? text : style.warn(text)}`
  );
  return ["", style.bold("AUTOPILOT"), ...lines];
}

/** Formats findings. Those that share a remedy, as for one problem on every member, stand together above it. */
export function findingsLines(findings: readonly Finding[], style: Style): string[] {
  const groups = Map.groupBy(findings, (finding) => finding.remedy ?? finding);
  return [...groups.values()].flatMap((group) =>
    group.flatMap((one) => findingLines(one === group.at(-1) ? one : { ...one, remedy: undefined }, style))
  );
}

/** Formats a finding, with its remedy on a second line. */
function findingLines({ severity, about, text, remedy }: Finding, style: Style): string[] {
  const mark = { problem: style.bad("problem"), warning: style.warn("warning"), fine: style.good("ok     ") }[severity];
  return [`${mark}  ${about}: ${text}`, ...remedy === undefined ? [] : [`         ${remedy}`]];
}

function rowOf(member: SurveyedMember, newest: number): string[] {
  const { id, isLearner, endpoint = "", response } = member;
  const name = nameOf(member);
  if (response === undefined) return ["x", name, "down", "", "", "", "", endpoint];
  const { leader, keelsonVersion, tookMs, appliedIndex, dataSize } = response;
  const version = keelsonVersion === null ? `etcd ${response.version}` : keelsonVersion ?? "?";
  const role = leader === id ? "leader" : isLearner ? "learner" : "follower";
  const behind = newest - appliedIndex < LAG_SHOWN_MIN ? "-" : String(newest - appliedIndex);
  return [
    "o",
    name,
    role,
    version,
    formatDuration(Math.round(tookMs * 10) / 10),
    behind,
    formatSize(dataSize),
    endpoint,
  ];
}

/** Escape sequences that enter and leave the terminal's alternate screen, and hide and show the cursor. */
export const ENTER_SCREEN = "\x1b[?1049h\x1b[?25l";
export const LEAVE_SCREEN = "\x1b[?25h\x1b[?1049l";

/** Escape sequences that move the cursor to the top left, and erase to the end of the line or of the screen. */
const HOME = "\x1b[H";
const CLEAR_LINE = "\x1b[K";
const CLEAR_BELOW = "\x1b[J";

/** Adds escape sequences that make `text` overwrite the terminal's contents without flicker. */
export function inPlace(text: string): string {
  return HOME + text.replaceAll("\n", `${CLEAR_LINE}\n`) + CLEAR_BELOW;
}
