/**
 * Queries for browsing keys: folders with counts, a key's history, leases, text search, and space usage. Each covers
 * only the keys that the caller may read.
 *
 * It knows nothing of messages and calls.
 *
 * Invariants
 * 1. No key outside the ranges (spans) that the caller may read is named, counted or measured. Those ranges are looked
 *    up again after each pause.
 * 2. Work that grows with the data is done in steps. No step keeps a store, a row or a view for the next one: a
 *    snapshot may replace the state in between.
 *
 * Read: reader, folder, changes, leases, search (needle), space, inspection.
 */
export { Inspection } from "./inspection.ts";
export { InspectionError, type KeyHead } from "./reader.ts";
export { measureSpace, type SpaceProgress, type SpaceUse } from "./space.ts";
