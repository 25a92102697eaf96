#include "kvstore/admin/range_backup.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

bool HasBucket(const kv::v1::HoldShardResponse& held, uint32_t bucket) {
  return held.first_bucket() <= bucket && bucket <= held.last_bucket();
}

// It has no buckets. CLIs check that the last position ends with the last bucket.
kv::v1::HoldShardResponse EmptyPosition() {
  kv::v1::HoldShardResponse held;
  held.set_first_bucket(kBuckets);
  held.set_last_bucket(kBuckets - 1);
  return held;
}

// The index of the first shard from `index` on that is not empty, or the number of shards.
int SkipEmptyShards(const RangeViews& views, int index) {
  while (index < views.shards_size() && views.shards(index).moment() == 0) ++index;
  return index;
}

// Where a pass over a range stands. Its cursor is INDEX/CURSOR, with a shard's index and that shard's own cursor.
struct RangePass {
  static absl::StatusOr<RangePass> Parse(const RangeViews& views, const std::string& cursor) {
    const std::pair<std::string, std::string> fields = absl::StrSplit(cursor, absl::MaxSplits('/', 1));
    int index = SkipEmptyShards(views, 0);
    if ((!cursor.empty() && !absl::SimpleAtoi(fields.first, &index)) || index < 0 || index >= views.shards_size()) {
      return absl::InvalidArgumentError("the cursor is not of this moment; pass that of the previous response");
    }
    const int next = SkipEmptyShards(views, index + 1);
    return RangePass{index, fields.second, next < views.shards_size() ? absl::StrCat(next, "/") : ""};
  }

  std::string CursorAfter(const std::string& of_shard) const {
    return of_shard.empty() ? start_of_next : absl::StrCat(index, "/", of_shard);
  }

  int index = 0;
  std::string shard_cursor;
  std::string start_of_next;  // empty after the last shard
};

bool RowPrecedes(const kv::v1::SystemRow& a, const kv::v1::SystemRow& b) {
  return a.kind() != b.kind() ? a.kind() < b.kind() : a.key() < b.key();
}

// Ends with a page that has more rows, since its next one may precede the rest of the other page.
kv::v1::ReadSystemRowsResponse MergeRowPages(kv::v1::ReadSystemRowsResponse a, kv::v1::ReadSystemRowsResponse b) {
  kv::v1::ReadSystemRowsResponse merged;
  int in_a = 0, in_b = 0;
  for (size_t bytes = 0;;) {
    const bool a_ended = in_a == a.rows_size(), b_ended = in_b == b.rows_size();
    merged.set_more(!a_ended || !b_ended || a.more() || b.more());
    if (!merged.more() || (a_ended && a.more()) || (b_ended && b.more())) return merged;
    const bool from_a = b_ended || (!a_ended && RowPrecedes(a.rows(in_a), b.rows(in_b)));
    kv::v1::SystemRow& row = from_a ? *a.mutable_rows(in_a++) : *b.mutable_rows(in_b++);
    bytes += row.ByteSizeLong();
    if (bytes > kMaxPageBytes && !merged.rows().empty()) return merged;
    *merged.add_rows() = std::move(row);
  }
}

}  // namespace

void JoinRange(Cluster& cluster, RangeViews views, Duration timeout, Done<kv::v1::HoldShardResponse> done) {
  if (views.shards().empty()) return done(EmptyPosition());
  kv::v1::HoldShardResponse range = views.shards(0);
  for (const kv::v1::HoldShardResponse& held : views.shards()) {
    range.set_last_bucket(held.last_bucket());
    range.set_revision(std::max(range.revision(), held.revision()));
    range.set_has_system_rows(range.has_system_rows() || held.has_system_rows());
  }
  if (views.shards_size() == 1 || SkipEmptyShards(views, 0) == views.shards_size()) return done(range);
  KeepRange(cluster, std::move(views), timeout)
      .Then([range, done = std::move(done)](const absl::StatusOr<uint64_t>& moment) mutable {
        if (!moment.ok()) return done(moment.status());
        range.set_moment(*moment);
        done(range);
      });
}

void RangeReader::Read(kv::v1::ReadBucketRequest request, Done<kv::v1::ReadBucketResponse> done) const {
  for (const kv::v1::HoldShardResponse& held : views_.shards()) {
    if (!HasBucket(held, request.bucket())) continue;
    if (held.moment() == 0) return done(kv::v1::ReadBucketResponse());
    request.set_moment(held.moment());
    return service_.ReadBucket(request, time_left(), std::move(done));
  }
  done(absl::InvalidArgumentError("the moment is that of another bucket's shard"));
}

void RangeReader::Read(kv::v1::ReadShardRequest request, Done<kv::v1::ReadShardResponse> done) const {
  const absl::StatusOr<RangePass> pass = RangePass::Parse(views_, request.cursor());
  if (!pass.ok()) return done(pass.status());
  const kv::v1::HoldShardResponse& held = views_.shards(pass->index);
  request.set_moment(held.moment());
  request.set_cursor(pass->shard_cursor);
  for (const uint32_t bucket : std::exchange(*request.mutable_skip_buckets(), {})) {
    if (HasBucket(held, bucket)) request.add_skip_buckets(bucket);
  }
  auto finish = [pass = *pass, done = std::move(done)](absl::StatusOr<kv::v1::ReadShardResponse> part) mutable {
    if (part.ok()) part->set_cursor(pass.CursorAfter(part->cursor()));
    done(std::move(part));
  };
  service_.ReadShard(request, time_left(), std::move(finish));
}

void RangeReader::Read(kv::v1::HashShardRequest request, Done<kv::v1::HashShardResponse> done) const {
  const absl::StatusOr<RangePass> pass = RangePass::Parse(views_, request.cursor());
  if (!pass.ok()) return done(pass.status());
  const uint32_t first = views_.shards(0).first_bucket();
  const auto buckets = static_cast<int>(views_.shards().rbegin()->last_bucket() - first + 1);
  if (request.hashes_size() != (request.cursor().empty() ? 0 : buckets)) {
    return done(absl::InvalidArgumentError("pass the cursor and all hashes of the previous response, or neither"));
  }
  kv::v1::HashShardResponse all;
  all.mutable_hashes()->Swap(request.mutable_hashes());
  while (all.hashes_size() < buckets) all.add_hashes(0);

  const kv::v1::HoldShardResponse& held = views_.shards(pass->index);
  const auto offset = static_cast<int>(held.first_bucket() - first);
  const auto count = static_cast<int>(held.last_bucket() - held.first_bucket() + 1);
  request.set_moment(held.moment());
  request.set_cursor(pass->shard_cursor);
  if (!request.cursor().empty()) {
    request.mutable_hashes()->Add(all.hashes().begin() + offset, all.hashes().begin() + offset + count);
  }
  auto finish = [pass = *pass, all = std::move(all), offset, count,
                 done = std::move(done)](const absl::StatusOr<kv::v1::HashShardResponse>& part) mutable {
    if (!part.ok()) return done(part.status());
    if (part->hashes_size() != count) return done(absl::InternalError("the shard's answer lacks hashes"));
    std::copy_n(part->hashes().begin(), count, all.mutable_hashes()->begin() + offset);
    all.set_cursor(pass.CursorAfter(part->cursor()));
    done(std::move(all));
  };
  service_.HashShard(request, time_left(), std::move(finish));
}

void RangeReader::Read(kv::v1::ReadSystemRowsRequest request, Done<kv::v1::ReadSystemRowsResponse> done) && {
  if (request.renew_only()) return done(kv::v1::ReadSystemRowsResponse());  // FindRange has done that
  std::move(*this).MergeRows(std::move(request), {}, std::move(done));
}

void RangeReader::MergeRows(kv::v1::ReadSystemRowsRequest request, kv::v1::ReadSystemRowsResponse page,
                            Done<kv::v1::ReadSystemRowsResponse> done) && {
  const int index = SkipEmptyShards(views_, 0);
  if (index == views_.shards_size()) return done(std::move(page));
  request.set_moment(views_.shards(index).moment());
  views_.mutable_shards()->DeleteSubrange(0, index + 1);
  auto merge = [rest = RangeReader(service_, executor_, std::move(views_), deadline_), request, page = std::move(page),
                done = std::move(done)](absl::StatusOr<kv::v1::ReadSystemRowsResponse> part) mutable {
    if (!part.ok()) return done(part.status());
    std::move(rest).MergeRows(std::move(request), MergeRowPages(std::move(page), *std::move(part)), std::move(done));
  };
  service_.ReadSystemRows(request, time_left(), std::move(merge));
}

}  // namespace troupe
