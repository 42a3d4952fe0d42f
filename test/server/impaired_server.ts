/** A preload that gives a server the impairment which the file IMPAIRMENT_FILE names, whatever its owner finds. */

import { readFileSync } from "node:fs";
import process from "node:process";
import type { ImpairmentCode } from "../../src/base/conditions/impairments.ts";
import { Member } from "../../src/member/mod.ts";

const start = Member.start;
Member.start = async (options) => {
  const member = await start(options);
  const { impairments } = member;
  const set = impairments.set.bind(impairments);
  let forced = "";
  impairments.set = (code, isOn) => set(code, isOn || code === forced);
  setInterval(() => {
    const [before, now] = [forced, forced = readFileSync(process.env.IMPAIRMENT_FILE!, "utf8")];
    if (before !== "" && before !== now) set(before as ImpairmentCode, false);
    if (now !== "") set(now as ImpairmentCode, true);
  }, 20);
  return member;
};
