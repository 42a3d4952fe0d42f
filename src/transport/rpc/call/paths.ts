import type { DescMethod, DescService } from "@bufbuild/protobuf";

/** The path of an RPC in every protocol but the JSON gateway, such as "/etcdserverpb.KV/Put". */
export function pathOf({ parent, name }: DescMethod): string {
  return `/${parent.typeName}/${name}`;
}

/** One `Row` for each method of a generated service. A method without a row is a type error. */
export type MethodTable<Service extends DescService, Row> = { readonly [Name in keyof Service["method"]]: Row };
