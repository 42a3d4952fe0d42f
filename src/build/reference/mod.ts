/**
 * Generates the man pages and docs/reference from the tables in the code.
 *
 * Invariants
 * 1. The same sources make the same texts: there is no date in them, no path, nothing of the machine.
 *
 * Read in this order: roff, manual; markdown, settings_page, commands_page, errors_page, conditions_page, anything,
 * methods_page, metrics_page, compiler, declarations, client_page, pages, main.
 */

export { compile, declarationFiles } from "./compiler.ts";
export { manualPages } from "./manual.ts";
export { referencePages } from "./pages.ts";
