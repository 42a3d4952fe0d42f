/** A lease's TTLs as the leader reports them, in seconds. */
export interface LeaseTime {
  /** The lease's remaining TTL. If there is no such lease, it is 0 for a renewal and negative for a TTL query. */
  readonly ttl: number;
  /**
   * Absent where there is no such lease. In the leader's response to a batch of leases, 0 means that this lease needs a
   * request of its own.
   */
  readonly grantedTtl?: number;
}
