// Presents the range of a founding shard as one shard, however often it has split.
//
// Released CLIs take the number of shards from GetStatus, and then hold each position below it. No later request
// repeats that number, so a node cannot tell whether it is outdated. But it is never less than the number of founding
// shards. So HoldShard gives their ranges at the first positions, and nothing at the others, and every caller gets all
// rows.
#ifndef TROUPE_KVSTORE_ADMIN_RANGE_BACKUP_H_
#define TROUPE_KVSTORE_ADMIN_RANGE_BACKUP_H_

#include <utility>

#include "kvstore/admin/backup_service.h"
#include "kvstore/admin/range_keeper.h"

namespace troupe {

// HoldShard's response for these views, of which there may be any number.
void JoinRange(Cluster& cluster, RangeViews views, Duration timeout, Done<kv::v1::HoldShardResponse> done);

// Answers one read of a range with reads of its shards. It need not outlive the call.
class RangeReader {
 public:
  RangeReader(BackupService& service, Executor& executor, RangeViews views, Instant deadline)
      : service_(service), executor_(executor), views_(std::move(views)), deadline_(deadline) {}

  void Read(kv::v1::ReadBucketRequest request, Done<kv::v1::ReadBucketResponse> done) const;
  void Read(kv::v1::ReadShardRequest request, Done<kv::v1::ReadShardResponse> done) const;
  void Read(kv::v1::HashShardRequest request, Done<kv::v1::HashShardResponse> done) const;
  void Read(kv::v1::ReadSystemRowsRequest request, Done<kv::v1::ReadSystemRowsResponse> done) &&;

 private:
  // Merges a page of each remaining shard into `page`, one at a time.
  void MergeRows(kv::v1::ReadSystemRowsRequest request, kv::v1::ReadSystemRowsResponse page,
                 Done<kv::v1::ReadSystemRowsResponse> done) &&;
  Duration time_left() const { return deadline_ - executor_.Now(); }

  BackupService& service_;
  Executor& executor_;
  RangeViews views_;
  Instant deadline_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_RANGE_BACKUP_H_
