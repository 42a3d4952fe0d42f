/** Compares the objects that the chart renders with those that the API server makes of them, as a GitOps tool does. */
import { isDeepStrictEqual } from "node:util";
import { NAMESPACE, type Release } from "./release.ts";

/** A set of fields in the format of `managedFields`. A field without children is a scalar, or is atomic. */
interface Fields {
  readonly [name: string]: Fields;
}

interface ApiObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly managedFields: readonly { fieldsV1: Fields }[] };
}

type Struct = Readonly<Record<string, unknown>>;

/**
 * Lists the rendered fields that the API server changes, including those of hooks. It may add a default beside a field,
 * but not inside an atomic one, which is compared as a whole. The release must not be installed.
 */
export async function driftOf(release: Release, values: object): Promise<string[]> {
  const drift: string[] = [];
  for (const rendered of await release.render<ApiObject>(values)) {
    const { apiVersion, kind, metadata: { name } } = rendered;
    const path = `/${
      apiVersion === "v1" ? "api" : "apis"
    }/${apiVersion}/namespaces/${NAMESPACE}/${kind.toLowerCase()}s`;
    const stored = await release.send<ApiObject>("POST", `${path}?dryRun=All&fieldValidation=Strict`, rendered);
    drift.push(...differences(`${kind}/${name}`, rendered, stored, stored.metadata.managedFields?.[0].fieldsV1));
  }
  return drift;
}

function differences(path: string, rendered: unknown, stored: unknown, fields: Fields | undefined): string[] {
  if (isDeepStrictEqual(rendered, stored)) return [];
  const isAtomic = fields !== undefined && Object.keys(fields).length === 0;
  if (isAtomic || !isStruct(rendered) || !isStruct(stored)) {
    return [`${path}: rendered ${JSON.stringify(rendered)}, stored ${JSON.stringify(stored)}`];
  }
  return Object.keys(rendered).flatMap((key) => {
    const inner = Array.isArray(rendered) ? fieldsOfItem(fields, stored[key]) : fields?.[`f:${key}`];
    return differences(`${path}.${key}`, rendered[key], stored[key], inner);
  });
}

/** An item of a list is named by its keys, as in `k:{"name":"data"}`. */
function fieldsOfItem(fields: Fields | undefined, item: unknown): Fields | undefined {
  if (!isStruct(item)) return undefined;
  return Object.entries(fields ?? {}).find(([name]) =>
    name.startsWith("k:") && Object.entries(JSON.parse(name.slice(2))).every(([key, value]) => item[key] === value)
  )?.[1];
}

function isStruct(value: unknown): value is Struct {
  return typeof value === "object" && value !== null;
}
