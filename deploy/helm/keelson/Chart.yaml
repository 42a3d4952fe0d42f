apiVersion: v2
name: keelson
description: An etcd 3.7 cluster that founds, heals and resizes itself, with TLS and authentication from one Secret
type: application
version: 0.12.0
appVersion: "0.12.0"
kubeVersion: ">=1.27.0-0"
keywords: [etcd, key-value, raft]
