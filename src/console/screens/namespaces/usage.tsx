/** Usage beside its limit, in tables and as headline numbers. */

import { NAMESPACE_LIMITS } from "../../../base/namespace_limits.ts";
import type { Namespace, NamespaceChild, NamespaceLimits, NamespaceUsage } from "../../../client/messages/mod.ts";
import { count, counted, size } from "../../parts/format.ts";
import { Tag } from "../../parts/icons.tsx";
import { shownKey } from "../../parts/names.ts";
import { Fact, Meter, Table } from "../../parts/screen.tsx";
import { href } from "../../route.ts";

export const REFRESH_MS = 5000;

/** From this share of a quota on, its meter is red. */
const NEARLY_FULL = 0.9;

export interface UsageProps {
  readonly usage: NamespaceUsage | undefined;
  readonly limits: NamespaceLimits | undefined;
  /** True if the usage is the total of a namespace's children, while the limits apply to each child separately. */
  readonly isSum: boolean;
}

interface Quota {
  readonly title: string;
  readonly used: string;
  /** The formatted limit, or "" if there is none. */
  readonly limit: string;
  /** The used fraction of the limit. Undefined if no limit applies to the usage as a whole. */
  readonly share: number | undefined;
}

const MEASURED_LIMITS = NAMESPACE_LIMITS.filter((limit) => limit.usage !== undefined);

function quotasOf({ usage, limits, isSum }: UsageProps): Quota[] {
  return MEASURED_LIMITS.map((row) => {
    const used = usage?.[row.usage] ?? 0n;
    const limit = limits?.[row.field] ?? 0n;
    const format = row.kind === "size" ? size : count;
    return {
      title: row.title,
      used: format(used),
      limit: limit === 0n ? "" : isSum ? `(${format(limit)} per child)` : `of ${format(limit)}`,
      share: limit === 0n || isSum ? undefined : Number(used) / Number(limit),
    };
  });
}

function QuotaMeter({ quota: { title, share } }: { readonly quota: Quota }) {
  if (share === undefined) return null;
  const label = `${title}: ${Math.floor(share * 100)} % of the limit`;
  return <Meter label={label} parts={[[share, share >= NEARLY_FULL ? "bad" : "first"]]} />;
}

export function FullTag(props: UsageProps) {
  if (props.limits?.read_only) return <span class="tag warn">Read-only</span>;
  const share = Math.max(...quotasOf(props).map(({ share }) => share ?? 0));
  if (share < NEARLY_FULL) return null;
  if (share < 1) return <Tag kind="warn" text="Nearly full" />;
  return <Tag kind="bad" text={share === 1 ? "Full" : "Over quota"} />;
}

/** Marks a namespace with full children, which the sum of their usage does not show. */
export function FullChildrenTag({ namespace: { full_child_count: fullCount } }: { readonly namespace: Namespace }) {
  return fullCount === 0n ? null : <Tag kind="bad" text={counted(fullCount, "full child", "full children")} />;
}

export function UsageHeads() {
  return <>{MEASURED_LIMITS.map(({ title }) => <th key={title}>{title}</th>)}</>;
}

export function UsageCells(props: UsageProps) {
  return (
    <>
      {quotasOf(props).map((quota) => (
        <td key={quota.title} class={quota.share === undefined ? "" : "quota"}>
          {quota.used} <span class="quiet small">{quota.limit}</span>
          <QuotaMeter quota={quota} />
        </td>
      ))}
    </>
  );
}

export interface TenantsProps {
  readonly tenants: readonly NamespaceChild[];
  readonly hasMore: boolean;
  /** The URL parameters of this page of tenants. */
  readonly place: { readonly name?: string; readonly after: string };
  readonly linkOf: (prefix: string) => string;
}

export function Tenants({ tenants, hasMore, place: { name, after }, linkOf }: TenantsProps) {
  return (
    <>
      {tenants.length > 0 && (
        <Table label="Tenants" titles={["Prefix"]} heads={<UsageHeads />}>
          {tenants.map(({ prefix, usage, limits, is_parent: isParent }) => (
            <tr key={shownKey(prefix)}>
              <td class="wrap">
                {/* No link for the keys outside any child: a rollback of their prefix would include every child. */}
                {isParent
                  ? `All other keys of ${shownKey(prefix)}`
                  : <a class="mono" href={linkOf(shownKey(prefix))}>{shownKey(prefix)}</a>}{" "}
                <FullTag usage={usage} limits={limits} isSum={false} />
              </td>
              <UsageCells usage={usage} limits={limits} isSum={false} />
            </tr>
          ))}
        </Table>
      )}
      <div class="tools">
        {after !== "" && <a href={href("namespaces", { name })}>First page</a>}
        {hasMore && <a href={href("namespaces", { name, after: shownKey(tenants.at(-1)!.prefix) })}>Next page</a>}
      </div>
    </>
  );
}

export function UsageMetrics(props: UsageProps) {
  const share = props.usage?.share_bytes ?? 0n;
  return (
    <dl class="figures">
      {quotasOf(props).map((quota) => (
        <div key={quota.title}>
          <dt>{quota.title}</dt>
          <dd>{quota.used}</dd>
          <dd class="small quiet">
            {quota.limit || "(no limit)"}
            <QuotaMeter quota={quota} />
          </dd>
        </div>
      ))}
      <Fact name="Of the cluster's quota" note={share > 0n && `fair share: ${size(share)}`}>
        {size(props.usage?.stored_bytes ?? 0n)}
      </Fact>
    </dl>
  );
}
