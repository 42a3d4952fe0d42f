/**
 * Collects the status of all members, and presents it with the problems found, as a screen or as JSON.
 *
 * It needs only the client API, so it also works with members that run etcd.
 *
 * Invariants
 * 1. A member that does not respond is a finding, not an error.
 * 2. Every warning or problem comes with a remedy.
 *
 * Read in this order: survey, screen, report, shares. `cluster/membership` derives the problems from the collected
 * status.
 */

export { isJson, reportJson } from "./report.ts";
export { ENTER_SCREEN, findingsLines, inPlace, LEAVE_SCREEN, screenOf, type Style, styleOf } from "./screen.ts";
export { shareConditions } from "./shares.ts";
export { type EndpointStatus, type Survey, survey, SURVEY_MS_MAX, type SurveyedMember } from "./survey.ts";
export { backupText } from "./backup_text.ts";
