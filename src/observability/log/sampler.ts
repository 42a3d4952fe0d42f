/**
 * In each second, the first LOG_SAMPLE_FIRST lines with the same level and message are written, and then one in every
 * LOG_SAMPLE_THEREAFTER (zap's values, as etcd sets them).
 */
const LOG_SAMPLE_FIRST = 100;
const LOG_SAMPLE_THEREAFTER = 100;
/** The maximum number of messages that are counted. At the limit all counts are reset, so at worst more is written. */
export const LOG_SAMPLE_MESSAGES_MAX = 4096;

/**
 * Keeps a repeated message from flooding the server log. In each second, its first LOG_SAMPLE_FIRST occurrences are
 * written, and then one in every LOG_SAMPLE_THEREAFTER.
 */
export class Sampler {
  readonly #counts = new Map<string, { secondStartMs: number; count: number }>();

  /** Counts one occurrence of a message, and returns whether to write it to the log. `nowMs` is monotonic. */
  tryAdmit(level: string, message: string, nowMs: number): boolean {
    const key = `${level} ${message}`;
    let entry = this.#counts.get(key);
    if (entry === undefined) {
      if (this.#counts.size >= LOG_SAMPLE_MESSAGES_MAX) this.#counts.clear();
      entry = { secondStartMs: nowMs, count: 0 };
      this.#counts.set(key, entry);
    }
    if (nowMs - entry.secondStartMs >= 1000) {
      entry.secondStartMs = nowMs;
      entry.count = 0;
    }
    entry.count++;
    return entry.count <= LOG_SAMPLE_FIRST || (entry.count - LOG_SAMPLE_FIRST) % LOG_SAMPLE_THEREAFTER === 0;
  }
}
