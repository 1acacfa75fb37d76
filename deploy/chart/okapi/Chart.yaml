apiVersion: v2
name: okapi
description: A coordination server for ZooKeeper clients and etcd clients
type: application
version: 0.2.0
appVersion: "0.2.0"
kubeVersion: ">=1.27.0-0"
home: https://github.com/okapi-kv/okapi
sources: [https://github.com/okapi-kv/okapi]
keywords: [zookeeper, etcd, coordination, raft]
