/** The member's findings, with the same advice as `keelson status` gives. */

import type { ComponentChildren } from "preact";
import type { Finding } from "../../client/messages/mod.ts";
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
  const remedies = [...new Set(group.map(({ remedy }) => remedy))];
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
      {remedies.map((remedy) => <Remedy key={remedy} text={remedy} />)}
      {children}
    </li>
  );
}

/** Shows a remedy, with the text between backticks formatted as code. */
export function Remedy({ text }: { readonly text: string }) {
  return (
    <p class="wrap">
      {sentence(text).split("`").map((part, index) => index % 2 === 1 ? <code key={index}>{part}</code> : part)}
    </p>
  );
}
