/**
 * The commit of the last release. It is the only earlier release that any test builds. This file imports nothing, since a
 * simulation must name the release before any source is loaded.
 */
export const LAST_RELEASE = "d6e2227e";
