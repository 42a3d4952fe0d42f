import { type Signal, signal } from "@preact/signals";
import { keyBytes, shellWord } from "../../../base/text/key_text.ts";
import { type IgnoredNamespace, type Namespace, Namespaces } from "../../../client/messages/mod.ts";
import { Kept } from "../../kept.ts";
import { keelson } from "../../parts/command.tsx";
import { count, counted } from "../../parts/format.ts";
import { Icon } from "../../parts/icons.tsx";
import { shownKey } from "../../parts/names.ts";
import { Empty, Problem, Table } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { href } from "../../route.ts";
import { etcd } from "../../session.ts";
import { FormButton } from "./namespace_form.tsx";
import { FullChildrenTag, FullTag, REFRESH_MS, Tenants, UsageCells, UsageHeads } from "./usage.tsx";

/** The table shows at most this many namespaces. The user finds the others with the filter. */
const ROWS_MAX = 200;

const filters = new Kept<Signal<string>>(1);

export function NamespaceList() {
  const { value, problem } = useLoaded((signal) => etcd.call(Namespaces.list, {}, { signal }), [], REFRESH_MS);
  if (value === undefined) return problem === "" ? <p class="quiet">Loading</p> : <Problem text={problem} />;
  return (
    <>
      <Problem text={problem} />
      <FormButton />
      {value.ignored.length > 0 && <Ignored ignored={value.ignored} />}
      {value.namespaces.length > 0
        ? <FilteredTable namespaces={value.namespaces} />
        : (
          <Empty title="There are no namespaces">
            <p>A namespace gives a key prefix its own quota, rate limit and share of the member:</p>
            <pre class="code" tabIndex={0}>{keelson()} namespace create acme --prefix /acme/ --bytes 2GiB</pre>
          </Empty>
        )}
    </>
  );
}

/** Shows a user without the root role the tenants whose keys it may read. */
export function TenantList({ after }: { readonly after: string }) {
  const { value, problem } = useLoaded(
    (signal) => etcd.call(Namespaces.usage, { after: keyBytes(after) }, { signal }),
    [after],
    REFRESH_MS,
  );
  if (value === undefined) return problem === "" ? <p class="quiet">Loading</p> : <Problem text={problem} />;
  if (value.tenants.length === 0) return <Empty title="There is no namespace whose keys you may all read" />;
  const linkOf = (folder: string) => href("keys", { folder });
  return (
    <>
      <Problem text={problem} />
      <Tenants tenants={value.tenants} hasMore={value.has_more} place={{ after }} linkOf={linkOf} />
    </>
  );
}

function Ignored({ ignored }: { readonly ignored: readonly IgnoredNamespace[] }) {
  return (
    <ul class="findings">
      {ignored.map(({ name, reason }) => (
        <li key={shownKey(name)}>
          <Icon name="warn" />
          <strong class="wrap">The definition of {shownKey(name)} is ignored</strong>
          <p class="wrap">
            Reason: {reason}. Remove it with <code>{keelson()} namespace delete {shellWord(shownKey(name))}</code>.
          </p>
        </li>
      ))}
    </ul>
  );
}

function FilteredTable({ namespaces }: { readonly namespaces: readonly Namespace[] }) {
  const filter = filters.get("", () => signal(""));
  const found = namespaces.filter(({ name, prefix }) =>
    [name, prefix].some((one) => shownKey(one).includes(filter.value))
  );
  const shown = found.slice(0, ROWS_MAX);
  const total = counted(namespaces.length, "namespace");
  return (
    <section class="section">
      <div class="tools">
        <input
          type="search"
          aria-label="Filter by name or prefix"
          placeholder="Filter"
          value={filter.value}
          onInput={(event) => filter.value = event.currentTarget.value}
        />
        <span class="quiet push" role="status">
          {shown.length < namespaces.length ? `${count(shown.length)} of ${total}` : total}
        </span>
      </div>
      <Table label="Namespaces" titles={["Name", "Prefix"]} heads={<UsageHeads />}>
        {shown.map((namespace) => <Row key={shownKey(namespace.name)} namespace={namespace} />)}
      </Table>
    </section>
  );
}

function Row({ namespace }: { readonly namespace: Namespace }) {
  const { limits, usage, each } = namespace;
  const name = shownKey(namespace.name);
  return (
    <tr>
      <td class="wrap">
        <a href={href("namespaces", { name })}>{name}</a> <FullTag usage={usage} limits={limits} isSum={each} />
        <FullChildrenTag namespace={namespace} />
        {namespace.is_counting && <span class="tag">Counting</span>}
      </td>
      <td class="wrap">
        <span class="mono">{shownKey(namespace.prefix)}</span>{" "}
        {each && <span class="tag">{counted(namespace.child_count, "child", "children")}</span>}
      </td>
      <UsageCells usage={usage} limits={limits} isSum={each} />
    </tr>
  );
}
