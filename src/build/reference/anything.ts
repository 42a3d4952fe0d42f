/**
 * A universal stub, which replaces a member so that the names and labels of its metrics can be listed. They are
 * declared where the values are read. A separate table could go stale, and a real member has no samples for events that
 * have not happened.
 *
 * Every property of the stub is the stub, and so is the result of calling it. As a number it is 1, and as a list it
 * contains itself twice.
 */
const SELF: unknown = new Proxy(() => {}, {
  get: (_target, key) => {
    if (key === Symbol.toPrimitive) return () => 1;
    if (key === Symbol.iterator) return () => [SELF, SELF].values();
    if (key === "filter") return () => [SELF, SELF];
    if (key === "map") return (each: (entry: unknown) => unknown) => [SELF, SELF].map(each);
    return SELF;
  },
  apply: () => SELF,
  ownKeys: () => ["any"],
  getOwnPropertyDescriptor: () => ({ value: SELF, enumerable: true, configurable: true }),
});

export function anything<Type>(): Type {
  return SELF as Type;
}
