/** The member's findings, with the advice of `keelson status`. Where the console has buttons for that, it names them. */

import type { ComponentChildren } from "preact";
import type { Finding } from "../../client/messages/mod.ts";
import { overview } from "../cluster.ts";
import { href, route } from "../route.ts";
import { mayAdminister } from "../session.ts";
import { sentence } from "./format.ts";
import { Icon } from "./icons.tsx";

/** A value of the enum keelson.v1.Severity. */
export const PROBLEM = 1;

interface FindingCardProps {
  /** Findings with the same code. */
  readonly group: readonly Finding[];
  readonly children?: ComponentChildren;
}

export function FindingCard({ group, children }: FindingCardProps) {
  const [{ severity, about, what }, ...others] = group;
  const ownRemedy = quotaRemedyOf(group[0]);
  const remedies = new Set(group.map(({ remedy }) => ownRemedy ?? remedy));
  const isProblem = severity === PROBLEM;
  return (
    <li class={isProblem ? "bad" : ""}>
      <Icon name={isProblem ? "bad" : "warn"} />
      <strong class="wrap">
        <span class="hidden">{isProblem ? "Problem: " : "Warning: "}</span>
        {about} {what}
      </strong>
      {others.length > 0 && (
        <details>
          <summary>
            {others.length} more of this kind, about {[...new Set(others.map(({ about }) => about))].join(", ")}
          </summary>
          {others.map(({ about, what }, index) => <p key={index} class="wrap">{about} {what}</p>)}
        </details>
      )}
      {[...remedies].map((remedy) => <Remedy key={remedy} text={remedy} />)}
      {ownRemedy !== undefined && route.value.screen !== "space" && (
        <p>
          <a href={href("space")}>Go to Space</a>
        </p>
      )}
      {children}
    </li>
  );
}

/** Whether a member is near its quota. Otherwise a NOSPACE alarm only has to be disarmed. */
export function isQuotaLow(): boolean {
  return overview.value!.findings.some(({ code }) => code === "QUOTA_LOW");
}

/** Returns undefined unless the finding has a remedy about the quota, and the user has the buttons of Space. */
function quotaRemedyOf({ code, remedy }: Finding): string | undefined {
  if (remedy === "" || !mayAdminister.value) return undefined;
  const free = "Press “Compact history”. If current values fill the quota, delete keys first.";
  if (code === "QUOTA_LOW") return `${free} Or raise --quota-backend-bytes.`;
  if (code !== "ALARM_NOSPACE") return undefined;
  const hasEtcd = overview.value!.members.some((member) => member.is_up && !member.is_keelson);
  const disarm = `${hasEtcd ? "run `defrag` on etcd, and " : ""}press “Disarm the alarm”.`;
  return isQuotaLow() ? `${free} Then ${disarm}` : `The quota has free space, so ${disarm} If it returns, free more.`;
}

/** Shows a remedy, with the text between backticks formatted as code. */
export function Remedy({ text }: { readonly text: string }) {
  return (
    <p class="wrap">
      {sentence(text).split("`").map((part, index) => index % 2 === 1 ? <code key={index}>{part}</code> : part)}
    </p>
  );
}
