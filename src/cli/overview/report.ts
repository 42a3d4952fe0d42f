/** Formats a survey of the cluster for `--write-out=json`. */

import { findingsOf, summaryOf } from "../../cluster/membership/mod.ts";
import { badFeature } from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { backupJson } from "./backup_text.ts";
import type { Survey } from "./survey.ts";

/** Returns whether the output format is JSON. Throws a CommandError unless it is json, simple or table. */
export function isJson(format: string): boolean {
  if (format === "json") return true;
  if (format === "simple" || format === "table") return false;
  throw badFeature(`${format} not supported as output format`);
}

export function reportJson(survey: Survey): string {
  const { state, text, isServing, hasConflict } = summaryOf(survey);
  return `${
    harmlessJson({
      state,
      serving: isServing,
      conflict: hasConflict,
      summary: text,
      clusterId: survey.clusterId?.toString(16),
      members: survey.members.map(({ id, name, isLearner, endpoint, response, conditions }) => ({
        id: id.toString(16),
        name,
        endpoint,
        isUp: response !== undefined,
        isLeader: response?.leader === id,
        isLearner,
        conditions,
        ...response && {
          version: response.version,
          keelsonVersion: response.keelsonVersion ?? undefined,
          responseMs: response.tookMs,
          revision: response.revision,
          raftAppliedIndex: response.appliedIndex,
          dataBytes: response.dataSize,
          quotaBytes: response.quotaSize,
        },
      })),
      otherEndpoints: survey.strays?.map(({ endpoint, conditions }) => ({ endpoint, conditions })),
      backup: backupJson(survey),
      history: survey.compactRevision === undefined
        ? undefined
        : { compactRevision: survey.compactRevision, ageMs: survey.historyAgeMs },
      findings: findingsOf(survey),
      autopilot: survey.autopilotEvents?.map(({ time_ms: timeMs, text, severity }) => ({
        time: new Date(Number(timeMs)).toISOString(),
        text,
        isRefusal: severity !== 0,
      })),
    })
  }\n`;
}
