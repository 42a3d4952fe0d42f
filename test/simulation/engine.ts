/** What the JavaScript engine is told in processes that live through many seeds. */

/**
 * From so many seeds on the last level of optimization pays. Before, its compiler takes more processor time than the faster
 * code saves: with it a process lives through 73 seeds in its first 40 s, without it through 84.
 */
const LONG_RUN_SEEDS = 500;

/** The environment of a process that is to live through so many seeds. */
export function engineEnvironment(seedCount: number): NodeJS.ProcessEnv {
  return {
    ...process.env,
    // Bytes between two collections of garbage. What a seed leaves behind is nearly all garbage, and while it lives it is none:
    // with the default of 8 MB each seed's whole world was looked through twice.
    BUN_JSC_largeHeapSize: `${256 << 20}`,
    // That memory is needed again at once, so the allocator keeps it, in large pages.
    MIMALLOC_PURGE_DELAY: "-1",
    MIMALLOC_ALLOW_LARGE_OS_PAGES: "1",
    MIMALLOC_ALLOW_THP: "1",
    BUN_JSC_useFTLJIT: seedCount < LONG_RUN_SEEDS ? "0" : "1",
  };
}
