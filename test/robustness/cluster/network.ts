/** The links between the members of a cluster, which can be broken. Members are known by their numbers. */
export interface FaultyNetwork {
  /** From now on nothing sent by one arrives at the other; the other way may still work. Nobody is told. */
  cut(from: number, to: number): Promise<void>;
  /** Every link delays, and loses as much as the tool can. */
  slow(): Promise<void>;
  /** Ends what was cut or slowed. */
  heal(): Promise<void>;
}
