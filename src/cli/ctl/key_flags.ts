/** The flags of `get`, `put`, `del` and `watch`, which are also parsed in the input of `txn` and `watch -i`. */

import type { Flag } from "../../terminal/command_line/mod.ts";

export const CONSISTENCY: Flag = {
  name: "consistency",
  kind: "string",
  defaultValue: "l",
  usage: "linearizable (l) or serializable (s); serializable reads may be stale",
  completes: ["l", "s"],
};

export const GET_FLAGS: readonly Flag[] = [
  CONSISTENCY,
  { name: "order", kind: "string", usage: "ASCEND or DESCEND", completes: ["ASCEND", "DESCEND"] },
  {
    name: "sort-by",
    kind: "string",
    usage: "CREATE, KEY, MODIFY, VALUE or VERSION",
    completes: ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
  },
  { name: "limit", kind: "int64", usage: "maximum number of results" },
  { name: "prefix", kind: "bool", usage: "all keys with this prefix" },
  { name: "from-key", kind: "bool", usage: "all keys greater than or equal to this one" },
  { name: "rev", kind: "int64", usage: "read at this revision" },
  { name: "keys-only", kind: "bool", usage: "return only keys" },
  { name: "count-only", kind: "bool", usage: "return only the number of keys" },
  { name: "print-value-only", kind: "bool", usage: "print only values, with --write-out=simple" },
  { name: "min-create-rev", kind: "int64", usage: "only keys created at this revision or later" },
  { name: "max-create-rev", kind: "int64", usage: "only keys created at this revision or earlier" },
  { name: "min-mod-rev", kind: "int64", usage: "only keys modified at this revision or later" },
  { name: "max-mod-rev", kind: "int64", usage: "only keys modified at this revision or earlier" },
  { name: "stream", kind: "bool", usage: "stream the response in chunks, for large results" },
];

export const PUT_FLAGS: readonly Flag[] = [
  {
    name: "lease",
    kind: "string",
    defaultValue: "0",
    usage: "lease ID (hexadecimal) to attach to the key",
    completes: "lease",
  },
  { name: "prev-kv", kind: "bool", usage: "print the previous key-value pair" },
  { name: "ignore-value", kind: "bool", usage: "keep the current value" },
  { name: "ignore-lease", kind: "bool", usage: "keep the current lease" },
  { name: "force", kind: "bool", usage: "ignore arguments after the value, as etcdctl does", isOwn: true },
];

export const DEL_FLAGS: readonly Flag[] = [
  { name: "prefix", kind: "bool", usage: "all keys with this prefix" },
  { name: "prev-kv", kind: "bool", usage: "print the deleted key-value pairs" },
  { name: "from-key", kind: "bool", usage: "all keys greater than or equal to this one" },
  {
    name: "range",
    kind: "bool",
    usage: "delete up to range_end without the safety delay",
  },
];

export const WATCH_FLAGS: readonly Flag[] = [
  {
    name: "interactive",
    shorthand: "i",
    kind: "bool",
    usage: "read watches from standard input",
  },
  { name: "prefix", kind: "bool", usage: "all keys with this prefix" },
  { name: "rev", kind: "int64", usage: "start at this revision" },
  { name: "prev-kv", kind: "bool", usage: "print the previous key-value pair with each event" },
  { name: "progress-notify", kind: "bool", usage: "request periodic progress notifications" },
];
