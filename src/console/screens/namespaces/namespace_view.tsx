import { keyBytes } from "../../../base/text/key_text.ts";
import { type NamespaceResponse, Namespaces } from "../../../client/messages/mod.ts";
import { counted } from "../../parts/format.ts";
import { Rollback } from "../../parts/rollback/mod.tsx";
import { shownKey } from "../../parts/names.ts";
import { Problem } from "../../parts/screen.tsx";
import { useLoaded } from "../../parts/use_loaded.ts";
import { call } from "../../parts/writer.ts";
import { href } from "../../route.ts";
import { etcd } from "../../session.ts";
import { FormButton } from "./namespace_form.tsx";
import { FullChildrenTag, FullTag, REFRESH_MS, Tenants, UsageMetrics } from "./usage.tsx";

const CHILDREN_PER_PAGE = 100;

/** The URL parameters that select what this view shows. Prefixes are escaped as by `shownKey`. */
interface Place {
  readonly name: string;
  /** The prefix of the child that is open; empty for the namespace itself. */
  readonly child: string;
  /** The page of children begins after this prefix. */
  readonly after: string;
}

function requestOf({ name, after }: Place) {
  return { name: keyBytes(name), children_after: keyBytes(after), children_limit: CHILDREN_PER_PAGE };
}

/** Returns the namespace, or its child if one is open. */
function shownIn({ namespace, children }: NamespaceResponse, { child }: Place) {
  return child === "" ? namespace : children.find((one) => shownKey(one.prefix) === child);
}

export function NamespaceView(place: Place) {
  const { name, child, after } = place;
  const { value, problem } = useLoaded(
    (signal) => etcd.call(Namespaces.get, requestOf(place), { signal }),
    [],
    REFRESH_MS,
  );
  return (
    <>
      <h2 class="wrap">
        <a href={href("namespaces")}>All namespaces</a>
        {" / "}
        {child === "" ? name : (
          <>
            <a href={href("namespaces", { name, after })}>{name}</a>
            {" / "}
            <span class="mono">{child}</span>
          </>
        )}
      </h2>
      <Problem text={problem} />
      {value !== undefined && <Details place={place} response={value} />}
    </>
  );
}

interface DetailsProps {
  readonly place: Place;
  readonly response: NamespaceResponse;
}

function Details({ place, response }: DetailsProps) {
  const namespace = response.namespace!;
  const isSum = namespace.each && place.child === "";
  const prefix = place.child || shownKey(namespace.prefix);
  const shown = shownIn(response, place);
  if (shown === undefined) return <Problem text={`This page of the namespace has no child ${prefix}.`} />;
  const usage = { usage: shown.usage, limits: shown.limits, isSum };
  const edited = {
    name: namespace.name,
    child: place.child === "" ? undefined : shown.prefix,
    limits: shown.limits!,
    readLimits: async () => (shownIn(await call(Namespaces.get, requestOf(place)), place) ?? shown).limits!,
  };
  return (
    <>
      <p class="wrap">
        Keys that begin with <a class="mono" href={href("space", { prefix })}>{prefix}</a> <FullTag {...usage} />
        {isSum && <FullChildrenTag namespace={namespace} />}
        {namespace.is_counting && <span class="tag">Counting</span>}
      </p>
      <UsageMetrics {...usage} />
      <p class="quiet small">Leases, watchers and requests are those of the member that serves this page.</p>
      <FormButton edited={edited} />
      {isSum ? <Children place={place} response={response} /> : <Rollback key={prefix} prefix={shown.prefix} />}
    </>
  );
}

function Children({ place: { name, after }, response }: DetailsProps) {
  const { children, has_more_children: hasMore } = response;
  const { child_count: childCount } = response.namespace!;
  return (
    <section class="section" aria-labelledby="children">
      <div class="tools">
        <h2 id="children">{counted(childCount, "child", "children")}</h2>
        <span class="quiet">Each has the limits for itself, and can be rolled back alone.</span>
      </div>
      <Tenants
        tenants={children}
        hasMore={hasMore}
        place={{ name, after }}
        linkOf={(child) => href("namespaces", { name, after, child })}
      />
    </section>
  );
}
