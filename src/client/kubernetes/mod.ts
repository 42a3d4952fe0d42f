/**
 * Decodes the objects that Kubernetes stores in etcd (`k8s\0`, then protobuf) to readable YAML with field names.
 *
 * Knows the fields from a table that proto/kubernetes.ts generates. Types that it lacks are not decoded.
 *
 * Read in this order: table, decode, yaml.
 */

export { kubernetesText } from "./decode.ts";
