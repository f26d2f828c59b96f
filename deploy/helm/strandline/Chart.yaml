apiVersion: v2
name: strandline
description: A Kafka-compatible broker that is built around object storage
type: application
# Both versions follow the version in Cargo.toml.
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.30.0-0"
