name: troupe
description: A client for Troupe clusters, with keys, actor calls, pub/sub, durable topics and pools.
version: 0.8.0-dev
publish_to: none

environment:
  sdk: ^3.8.0
