import { expect, test } from "bun:test";
import { concluded, expectSound } from "../interop/history/verdict.ts";

const SOUND = { violations: [], inconclusive: [], counts: {}, pauseMs: 0, pauseDuring: "" };

test("a history that is too long for Porcupine fails a run that must be conclusive", () => {
  const verdict = concluded({ ...SOUND, inconclusive: ["a with 3 calls"] }, true);
  expect(() => expectSound(verdict, [])).toThrow("too long for Porcupine: a with 3 calls");
  expect(concluded(SOUND, true)).toEqual(SOUND);
});
