/**
 * Keeps Vue's `ref` and `reactive` from wrapping instances of a class in a Proxy, through which private fields cannot
 * be read. Vue leaves an object alone if it has a `Symbol.toStringTag`. A getter would become part of the class's
 * public type.
 */
export function markAsHandle({ prototype }: { readonly prototype: object }, name: string): void {
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
}
