apiVersion: v2
name: troupe
description: A distributed key-value store and actor runtime
type: application
version: 0.8.0-dev
appVersion: 0.8.0-dev
