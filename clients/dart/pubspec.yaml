name: troupe
description: A client for Troupe clusters, with keys, actor calls, pub/sub, durable topics and pools.
version: 0.7.0
publish_to: none

environment:
  sdk: ^3.8.0
