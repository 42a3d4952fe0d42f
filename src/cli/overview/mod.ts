/**
 * A cluster as people see it: what its members say, what is wrong with them, and one screen that shows both.
 *
 * Knows nothing but what every client may ask, so it works with members of etcd as well.
 *
 * Invariants
 * 1. A member that does not respond is a finding, not an error.
 * 2. Every finding but a good one says what to do.
 *
 * Read in this order: survey, screen, report. `cluster/membership` judges a survey.
 */

export { isJson, reportJson } from "./report.ts";
export { findingLines, inPlace, screenOf, type Style, styleOf } from "./screen.ts";
export { shareConditions } from "./shares.ts";
export { type Survey, survey, SURVEY_MS_MAX, type SurveyedMember } from "./survey.ts";
