/**
 * Defers JIT compilation during startup. Most startup code runs only once, and compiling it to machine code would take
 * a quarter of the start's CPU time. Only Bun has this setting, and it applies to the calling thread. This module is
 * separate so that it loads before the others.
 */

import process from "node:process";

/** While JIT compilation is deferred, code must run this many times as long as usual before it is compiled. */
const DEFERRED_SCALE = 200;
/**
 * Normal compilation resumes after this much CPU time. Such a slow start is loading much data, so compiling pays off.
 */
const DEFERRED_CPU_MS_MAX = 300;
const CHECK_INTERVAL_MS = 100;

let timer: ReturnType<typeof setInterval> | undefined;

export function deferJit(): void {
  globalThis.Bun?.unsafe.setJITPolicy?.(DEFERRED_SCALE);
  timer ??= setInterval(() => {
    if (process.cpuUsage().user / 1000 > DEFERRED_CPU_MS_MAX) resumeJit();
  }, CHECK_INTERVAL_MS).unref();
}

export function resumeJit(): void {
  clearInterval(timer);
  timer = undefined;
  globalThis.Bun?.unsafe.setJITPolicy?.(1);
}
