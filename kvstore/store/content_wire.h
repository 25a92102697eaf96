// The wire formats with which a shard's content is verified and backed up. Only shard_wire.cc includes this.
#ifndef TROUPE_KVSTORE_STORE_CONTENT_WIRE_H_
#define TROUPE_KVSTORE_STORE_CONTENT_WIRE_H_

#include <cstdint>
#include <string_view>
#include <utility>

#include "cluster/cluster.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/store/record_wire.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {

template <>
struct WireFormat<MarkContent> {
  using Proto = internal::v1::ShardMarkContent;
  static constexpr std::string_view kName = "kv.MarkContent";
  static Proto ToProto(MarkContent) { return {}; }
  static absl::StatusOr<MarkContent> FromProto(Proto) { return MarkContent{}; }
};

template <>
struct WireFormat<TrackChanges> {
  using Proto = internal::v1::ShardTrackChanges;
  static constexpr std::string_view kName = "kv.TrackChanges";
  static Proto ToProto(const TrackChanges& track) {
    Proto out;
    EncodeTrackingStep(track, out);
    return out;
  }
  static absl::StatusOr<TrackChanges> FromProto(const Proto& proto) {
    if (const std::optional<TrackChanges> track = DecodeTrackingStep(proto)) return *track;
    return absl::InvalidArgumentError("unknown step of tracking changes");
  }
};

template <>
struct WireFormat<uint64_t> {
  using Proto = internal::v1::ShardContentMark;
  static Proto ToProto(uint64_t index) {
    Proto out;
    out.set_index(index);
    return out;
  }
  static absl::StatusOr<uint64_t> FromProto(const Proto& proto) { return proto.index(); }
};

template <>
struct WireFormat<GetContent> {
  using Proto = internal::v1::ShardGetContent;
  static constexpr std::string_view kName = "kv.GetContent";
  static Proto ToProto(GetContent get) {
    Proto out;
    out.set_index(get.index);
    return out;
  }
  static absl::StatusOr<GetContent> FromProto(const Proto& proto) { return GetContent{proto.index()}; }
};

template <>
struct WireFormat<CopyContent> {
  using Proto = internal::v1::ShardContent;
  static Proto ToProto(const CopyContent& content) {
    Proto out;
    out.set_first_bucket(static_cast<uint32_t>(content.first_bucket));
    for (const ContentHash& bucket : content.buckets) {
      Proto::Bucket& to = *out.add_buckets();
      to.set_hash(bucket.hash);
      to.set_keys(bucket.keys);
      to.set_bytes(bucket.bytes);
    }
    return out;
  }
  static absl::StatusOr<CopyContent> FromProto(const Proto& proto) {
    if (proto.first_bucket() + static_cast<uint64_t>(proto.buckets_size()) > kBuckets) {
      return absl::InvalidArgumentError("there are no such buckets");
    }
    CopyContent content{.first_bucket = static_cast<int>(proto.first_bucket())};
    for (const Proto::Bucket& bucket : proto.buckets()) {
      content.buckets.push_back({bucket.hash(), bucket.keys(), bucket.bytes()});
    }
    return content;
  }
};

template <>
struct WireFormat<Distrust> {
  using Proto = internal::v1::ShardDistrust;
  static constexpr std::string_view kName = "kv.Distrust";
  static Proto ToProto(Distrust) { return {}; }
  static absl::StatusOr<Distrust> FromProto(Proto) { return Distrust{}; }
};

template <>
struct WireFormat<ReadBucketPart> {
  using Proto = internal::v1::ShardReadBucket;
  static constexpr std::string_view kName = "kv.ReadBucketPart";
  static Proto ToProto(const ReadBucketPart& read) {
    Proto out;
    out.set_view(read.view);
    out.set_bucket(static_cast<uint32_t>(read.bucket));
    out.set_after(read.after);
    if (read.system_rows_after.has_value()) out.set_system_rows_after(static_cast<uint32_t>(*read.system_rows_after));
    if (read.pass.has_value()) {
      Proto::Pass& pass = *out.mutable_pass();
      pass.set_cursor(read.pass->cursor);
      pass.mutable_skip_buckets()->Add(read.pass->skip_buckets.begin(), read.pass->skip_buckets.end());
      pass.mutable_hashes()->Add(read.pass->hashes.begin(), read.pass->hashes.end());
    }
    if (read.changes.has_value()) {
      Proto::Changes& changes = *out.mutable_changes();
      changes.set_after_offset(read.changes->after.offset);
      changes.set_after_stamp(read.changes->after.stamp);
      changes.set_cursor(read.changes->cursor);
    }
    return out;
  }
  static absl::StatusOr<ReadBucketPart> FromProto(Proto proto) {
    if (proto.bucket() >= kBuckets) return absl::InvalidArgumentError("there is no such bucket");
    ReadBucketPart read{proto.view(), static_cast<int>(proto.bucket()), std::move(*proto.mutable_after())};
    if (absl::Status valid = shard_wire::CheckKind(proto.system_rows_after()); !valid.ok()) return valid;
    if (proto.has_system_rows_after()) read.system_rows_after = static_cast<SystemKind>(proto.system_rows_after());
    if (proto.has_pass()) {
      const Proto::Pass& pass = proto.pass();
      if (pass.skip_buckets_size() > kBuckets || pass.hashes_size() > kBuckets) {
        return absl::InvalidArgumentError("there are no such buckets");
      }
      read.pass = ShardPass{pass.cursor(),
                            {pass.skip_buckets().begin(), pass.skip_buckets().end()},
                            {pass.hashes().begin(), pass.hashes().end()}};
    }
    if (const Proto::Changes& changes = proto.changes(); proto.has_changes()) {
      read.changes = ChangePass{{changes.after_offset(), changes.after_stamp()}, changes.cursor()};
    }
    return read;
  }
};

template <>
struct WireFormat<BucketPart> {
  using Proto = internal::v1::ShardBucketPart;
  static Proto ToProto(BucketPart part) {
    Proto out;
    for (KeyRecord& record : part.records) shard_wire::ToProto(std::move(record), *out.add_entries());
    out.set_more(part.more);
    out.set_clock(part.clock);
    out.set_next(std::move(part.next));
    out.mutable_hashes()->Add(part.hashes.begin(), part.hashes.end());
    return out;
  }
  static absl::StatusOr<BucketPart> FromProto(Proto proto) {
    BucketPart part{.more = proto.more(), .clock = proto.clock(), .next = proto.next()};
    part.hashes.assign(proto.hashes().begin(), proto.hashes().end());
    for (internal::v1::ShardScanEntry& entry : *proto.mutable_entries())
      part.records.push_back(shard_wire::FromProto(entry));
    return part;
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_CONTENT_WIRE_H_
