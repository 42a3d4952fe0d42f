/**
 * Kubernetes' objects as it keeps them in etcd (`k8s\0`, then protobuf), for people: with the names of all fields, as YAML.
 *
 * Knows the fields from a table that proto/kubernetes.ts generates. What is not in it is left to the caller.
 *
 * Read in this order: table, decode, yaml.
 */

export { kubernetesText } from "./decode.ts";
