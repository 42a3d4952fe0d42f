/** The stages of a simulated member: its real jobs and streams on tiny rings, which run late and overtake each other. */

import type { ByteStream, Network } from "../../../src/io/net.ts";
import type { Stage } from "../../../src/io/stages/mod.ts";
import { simulatedStage, socketStage } from "../../harness/simulated_stage.ts";
import type { ProcessTime } from "./clock.ts";
import type { Coverage } from "./coverage.ts";
import type { Random } from "./random.ts";

const RING_SIZES = [256, 1024, 4096];

export interface SimulatedStages {
  readonly stage: Stage;
  /** Leaves half of the streams to a stage. */
  readonly around: (network: Network) => Network;
}

export function startStages(time: ProcessTime, random: Random, coverage: Coverage): SimulatedStages {
  const later = (run: () => void): void => void time.run(random.between(0, random.chance(0.02) ? 10 : 0.2), run);
  const throughStage = socketStage(later);
  const offer = (stream: ByteStream): ByteStream => {
    if (random.chance(0.5)) return stream;
    coverage.count("stages: streams");
    return throughStage(stream, random.pick(RING_SIZES));
  };
  return {
    stage: simulatedStage({
      later,
      isRunning: () => random.chance(0.9),
      onJob: (name) => coverage.count(`stages: ${name}`),
    }),
    around: (network) => ({
      listen: (at, acceptor) => network.listen(at, { ...acceptor, onStream: (one) => acceptor.onStream(offer(one)) }),
      connect: (to, timeoutMs) => network.connect(to, timeoutMs).then(offer),
      resolve: (host) => network.resolve(host),
    }),
  };
}
