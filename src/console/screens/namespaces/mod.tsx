/**
 * The Namespaces screen: usage against limits, the children of a namespace, and the rollback of one prefix.
 *
 * Read: namespaces, usage, namespace_list, namespace_view.
 */

export { Namespaces } from "./namespaces.tsx";
