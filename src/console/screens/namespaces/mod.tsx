/**
 * The Namespaces screen: usage against limits, a form that creates and edits, the children of a namespace, and the
 * rollback of one prefix.
 *
 * Read: namespaces, usage, namespace_form, namespace_list, namespace_view.
 */

export { Namespaces } from "./namespaces.tsx";
