/** Usage beside its limit, in tables and as headline numbers. */

import type { NamespaceLimits, NamespaceUsage } from "../../../client/messages/mod.ts";
import { count, size } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { Meter } from "../../parts/screen.tsx";

export const REFRESH_MS = 5000;

/** From this share of a quota on, its meter is red. */
const NEARLY_FULL = 0.9;

export interface UsageProps {
  readonly usage: NamespaceUsage | undefined;
  readonly limits: NamespaceLimits | undefined;
  /** The usage is a sum over children, each of which has the limits for itself. */
  readonly isSum: boolean;
}

interface Quota {
  readonly title: string;
  readonly used: string;
  readonly limit: string;
  /** Undefined if no limit applies to the usage as a whole. */
  readonly share: number | undefined;
}

function quotasOf({ usage, limits, isSum }: UsageProps): Quota[] {
  const quota = (title: string, format: (amount: bigint) => string, used = 0n, limit = 0n): Quota => ({
    title,
    used: format(used),
    limit: limit === 0n ? "(no limit)" : isSum ? `(${format(limit)} per child)` : `of ${format(limit)}`,
    share: limit === 0n || isSum ? undefined : Number(used) / Number(limit),
  });
  return [quota("Live data", size, usage?.live_bytes, limits?.bytes), quota("Keys", count, usage?.keys, limits?.keys)];
}

function QuotaMeter({ quota: { title, share } }: { readonly quota: Quota }) {
  if (share === undefined) return null;
  const label = `${title}: ${Math.floor(share * 100)} % of the quota`;
  return <Meter label={label} parts={[[share, share >= NEARLY_FULL ? "bad" : "first"]]} />;
}

export function FullTag(props: UsageProps) {
  const share = Math.max(...quotasOf(props).map(({ share }) => share ?? 0));
  if (share < NEARLY_FULL) return null;
  const kind = share < 1 ? "warn" : "bad";
  return (
    <span class={`tag ${kind}`}>
      <Icon name={kind} />
      {share < 1 ? "Nearly full" : share === 1 ? "Full" : "Over quota"}
    </span>
  );
}

export function UsageHeads() {
  return (
    <>
      <th>Live data</th>
      <th>Keys</th>
      <th class="number">History</th>
    </>
  );
}

export function UsageCells(props: UsageProps) {
  return (
    <>
      {quotasOf(props).map((quota) => (
        <td key={quota.title} class="quota">
          {quota.used} <span class="quiet small">{quota.limit}</span>
          <QuotaMeter quota={quota} />
        </td>
      ))}
      <td class="number">{size(props.usage?.history_bytes ?? 0n)}</td>
    </>
  );
}

export function UsageFigures(props: UsageProps) {
  const rate = props.limits?.requests_per_second ?? 0n;
  return (
    <dl class="figures">
      {quotasOf(props).map((quota) => (
        <div key={quota.title}>
          <dt>{quota.title}</dt>
          <dd>{quota.used}</dd>
          <dd class="small quiet">
            {quota.limit}
            <QuotaMeter quota={quota} />
          </dd>
        </div>
      ))}
      <div>
        <dt>History</dt>
        <dd>{size(props.usage?.history_bytes ?? 0n)}</dd>
        <dd class="small quiet">until the next compaction</dd>
      </div>
      <div>
        <dt>Rate limit</dt>
        <dd>{rate === 0n ? "None" : `${count(rate)}/s`}</dd>
        {rate > 0n && <dd class="small quiet">{props.isSum ? "per child and member" : "per member"}</dd>}
      </div>
    </dl>
  );
}
