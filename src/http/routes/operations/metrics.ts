/** Counts the requests to the health and metrics endpoints, and their results. */

export interface CheckMetrics {
  readonly type: "livez" | "readyz";
  readonly name: string;
  /** The result of the latest check. */
  isHealthy: boolean;
  successCount: number;
  errorCount: number;
}

export class OperationsMetrics {
  /** The numbers of /health responses that reported the member as healthy, and as unhealthy. */
  healthyCount = 0;
  unhealthyCount = 0;
  /** The number of completed /metrics requests by HTTP status. It has the same statuses as etcd's metric. */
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

  /** The checks of /livez and /readyz that have run at least once. */
  get checks(): readonly CheckMetrics[] {
    return [...this.#checks.values()];
  }
}
