/**
 * The descriptors and the limit on open files with which this process was started, for the programs that it runs. Only
 * Bun on Linux records them. It is a module of its own, because every command loads it before a possible restart.
 *
 * Invariants
 * 1. A descriptor that the runtime or Keelson has opened never counts as inherited.
 *
 * Read: calls, descriptors, open_files_limit.
 */

export { earlyCalls, stringArray } from "./calls.ts";
export { executeWithDescriptors, inheritedDescriptors, keepAcrossExec, recordDescriptors } from "./descriptors.ts";
export { inheritedOpenFilesLimit, raiseOpenFilesLimit, withOpenFilesLimit } from "./open_files_limit.ts";
