/** What was asked of the pages for operators, and what came of it. */

export interface CheckMetrics {
  readonly type: "livez" | "readyz";
  readonly name: string;
  /** What the last look found. */
  isHealthy: boolean;
  successCount: number;
  errorCount: number;
}

export class OperationsMetrics {
  /** Responses of /health. */
  healthyCount = 0;
  unhealthyCount = 0;
  /** Requests for metrics, completed and in progress. The statuses are those that etcd's library counts. */
  readonly scrapes: Record<200 | 500 | 503, number> = { 200: 0, 500: 0, 503: 0 };
  scrapesInFlight = 0;
  readonly #checks = new Map<string, CheckMetrics>();

  scraped(status: 200 | 500 | 503): void {
    this.scrapes[status]++;
  }

  checked(type: CheckMetrics["type"], name: string, isHealthy: boolean): void {
    const key = `${type}/${name}`;
    let check = this.#checks.get(key);
    if (check === undefined) this.#checks.set(key, check = { type, name, isHealthy, successCount: 0, errorCount: 0 });
    check.isHealthy = isHealthy;
    if (isHealthy) check.successCount++;
    else check.errorCount++;
  }

  /** Those of /livez and /readyz that were ever run. */
  get checks(): readonly CheckMetrics[] {
    return [...this.#checks.values()];
  }
}
