apiVersion: v2
name: raftkv
description: A cluster of raftkv servers, which speak the etcd v3 API
type: application
version: 0.12.0
appVersion: "0.12.0"
kubeVersion: ">=1.27.0-0"
