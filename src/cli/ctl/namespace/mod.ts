/**
 * `keelson namespace`: the commands for `keelson.v1.Namespaces`. The service knows only definitions and usage; `--role`
 * and `--delete-keys` use etcd's own RPCs.
 *
 * Invariants
 * 1. Names and prefixes are read and printed with the same escapes, so any output can be used as an argument.
 * 2. Keys are deleted only after a confirmation, and an existing role never gains a permission.
 * 3. The keys of a doubtful prefix are granted or deleted only with --force.
 *
 * Read: commands; service, arguments, report; show, change, role.
 */

export { NAMESPACE } from "./commands.ts";
