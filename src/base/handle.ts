/**
 * Marks a class so that Vue's `ref` and `reactive` do not wrap its instances in a Proxy, through which private fields
 * cannot be read. Vue leaves an object alone if it has a custom `Symbol.toStringTag`, so this sets that tag to `name`.
 * The tag is set on the prototype here, because a getter declared in the class would become part of its public type.
 */
export function markAsHandle({ prototype }: { readonly prototype: object }, name: string): void {
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
}
