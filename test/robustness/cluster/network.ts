/** The links between the members of a cluster, which can be broken. Members are known by their numbers. */
export interface FaultyNetwork {
  /**
   * From now on nothing arrives in this direction, and neither member is notified. The other direction may still work.
   */
  cut(from: number, to: number): Promise<void>;
  /** Makes every link delay packets, and lose them as far as the implementation can. */
  slow(): Promise<void>;
  /** Ends what was cut or slowed. */
  heal(): Promise<void>;
}
