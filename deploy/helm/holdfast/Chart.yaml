apiVersion: v2
name: holdfast
description: A distributed, strongly consistent key-value store that speaks etcd's protocols
type: application
# `npm run chart` copies both from package.json.
version: 0.9.0
appVersion: 0.9.0
keywords: [etcd, raft, key-value]
