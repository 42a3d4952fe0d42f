/** Formats the audit log's timestamps, which on every member are in UTC with milliseconds. */
export class TimeText {
  #secondStartMs = 0;
  #second = "";

  /** The text up to the seconds is cached, since one second may have tens of thousands of lines. */
  of(wallMs: number): string {
    const ms = Math.floor(wallMs);
    if (ms - this.#secondStartMs >= 1000 || ms < this.#secondStartMs) {
      this.#secondStartMs = ms - ms % 1000;
      this.#second = new Date(this.#secondStartMs).toISOString().slice(0, -4);
    }
    return `${this.#second}${String(ms - this.#secondStartMs).padStart(3, "0")}Z`;
  }
}
