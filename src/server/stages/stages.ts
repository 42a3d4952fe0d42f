import { STAGE_THREAD_SIZE } from "../../base/limits.ts";
import { within } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Network } from "../../io/net.ts";
import type { Stage } from "../../io/stages/mod.ts";
import { systemClock } from "../../io/system/mod.ts";
import { counter, type Metric } from "../../observability/prometheus/mod.ts";
import { PeerSockets } from "./peer_sockets.ts";
import { StageWorker } from "./stage_worker.ts";

/** How long a stopping member waits for the threads to end. */
const EXIT_MS = 500;

/** The stages of one member. */
export class Stages {
  readonly #log: StageWorker;
  readonly #database: StageWorker;
  readonly #sockets: PeerSockets;

  constructor(log: Logger) {
    this.#log = new StageWorker("log", log, systemClock);
    this.#database = new StageWorker("database", log, systemClock);
    this.#sockets = new PeerSockets(this.#log);
  }

  get log(): Stage {
    return this.#log;
  }

  get database(): Stage {
    return this.#database;
  }

  /** The bytes of memory that the running threads may take. */
  get memorySize(): number {
    return this.#workers.filter(({ hasThread }) => hasThread).length * STAGE_THREAD_SIZE;
  }

  get isFailing(): boolean {
    return this.#workers.some(({ isFailing }) => isFailing);
  }

  /** Returns the network for the peer port and for calls to peers. */
  peerNetwork(network: Network): Network {
    return this.#sockets.around(network);
  }

  metrics(): Metric[] {
    return [stageMetric(this.#workers)];
  }

  /** Ends the threads after the member has stopped: with `--cluster-peers` the process outlives its member. */
  async terminate(): Promise<void> {
    await within(systemClock, EXIT_MS, Promise.all(this.#workers.map((worker) => worker.terminate())));
  }

  get #workers(): StageWorker[] {
    return [this.#log, this.#database];
  }
}

export function stageMetric(workers: readonly Pick<StageWorker, "name" | "cpuSeconds">[]): Metric {
  return counter(
    "keelson_stage_cpu_seconds_total",
    "CPU time of the log thread or the database thread. Only a member that may start them has this metric.",
    workers.map(({ name, cpuSeconds }) => ({ labels: { stage: name }, value: cpuSeconds })),
  );
}
