/** Stages on the caller's thread. Memory that its user has given away is overwritten, so a late use of it shows. */

import { Buffer } from "node:buffer";
import type { ByteStream, ByteStreamListener } from "../../src/io/net.ts";
import {
  Bell,
  bellEnds,
  NO_FILE,
  SharedStream,
  sharedStreamEnds,
  splice,
  type Stage,
  type StageMemory,
} from "../../src/io/stages/mod.ts";
import { wakerBy } from "./relay.ts";

const POISON = 0xdd;

/** Schedules what another thread would do at a time of its own. */
export type Later = (run: () => void) => void;

export interface SimulatedStageOptions {
  readonly later: Later;
  /** Whether the thread runs. Default: always. */
  readonly isRunning?: () => boolean;
  readonly onJob?: (name: string) => void;
}

/** A job works on a copy of its memory. The caller's is poisoned meanwhile, and the copy afterwards. */
export function simulatedStage({ later, isRunning = () => true, onJob }: SimulatedStageOptions): Stage {
  const copies = new WeakMap<StageMemory, Uint8Array>();
  return {
    takes: isRunning,
    run(job, input, memory, given) {
      const file = given ?? NO_FILE;
      const own = memory.bytes;
      const sent = structuredClone(input);
      if (!copies.has(memory)) copies.set(memory, new Uint8Array(own.length));
      const bytes = copies.get(memory)!;
      onJob?.(job.name);
      return memory.lend(async () => {
        await new Promise<void>(later);
        bytes.set(own);
        own.fill(POISON);
        const output = await Promise.try(() => job.run(sent, { bytes, file })).finally(() => new Promise<void>(later));
        if (!isPoisoned(own)) throw new Error(`memory was written while "${job.name}" had it`);
        own.set(bytes);
        bytes.fill(POISON);
        return structuredClone(output);
      });
    },
  };
}

/** Compares the bytes with themselves, shifted by one, which is many times faster than a loop over megabytes. */
function isPoisoned(bytes: Uint8Array): boolean {
  return bytes[0] === POISON && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0;
}

/** Returns a function that leaves a socket to a stage, and returns the core thread's end of its stream. */
export function socketStage(later: Later): (socket: ByteStream, ringSize: number) => ByteStream {
  const waker = wakerBy(later);
  const [stageBell, bell] = bellEnds().map((end) => new Bell(end, waker));
  return (socket, ringSize) => {
    const { remoteAddress } = socket;
    const [stageEnd, end] = sharedStreamEnds(ringSize);
    const staged = new PoisonedStream({ end: stageEnd, bell: stageBell, remoteAddress, onDestroyed() {} });
    const onDestroyed = (): void => later(() => staged.onOtherClosed(undefined));
    const own = new PoisonedStream({ end, bell, remoteAddress, onDestroyed });
    splice(socket, staged, (error) => later(() => own.onOtherClosed(error)));
    return own;
  };
}

class PoisonedStream extends SharedStream {
  override listen(listener: ByteStreamListener): void {
    super.listen({
      onData(bytes) {
        listener.onData(bytes);
        bytes.fill(POISON);
      },
      onEnd: () => listener.onEnd(),
      onDrain: () => listener.onDrain(),
      onClose: (error) => listener.onClose(error),
    });
  }
}
