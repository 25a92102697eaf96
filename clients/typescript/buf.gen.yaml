version: v2
clean: true
inputs:
  - directory: ../../proto
    paths:
      - ../../proto/troupe/actor/v1/actor.proto
      - ../../proto/troupe/actor/v1/host.proto
      - ../../proto/troupe/actor/v1/virtual.proto
      - ../../proto/troupe/kv/v1/coordination.proto
      - ../../proto/troupe/kv/v1/kv.proto
      - ../../proto/troupe/messaging/v1
  - directory: ../../third_party/grpc/health
plugins:
  - local: protoc-gen-es
    out: src/gen
    opt: [target=ts, import_extension=js]
