// Sends a keyspace at one revision to a client, as a snapshot of etcd.
//
// It reads all pages twice: first to learn the file's layout, and then at the client's pace. So it needs no disk space
// and holds nothing on the leader, whose writes go on and which may change meanwhile.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_STREAM_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/reply_memory.h"
#include "kvstore/etcd/serving_node.h"
#include "kvstore/etcd/snapshot/snapshot_writer.h"
#include "kvstore/etcd/snapshot_progress.h"

namespace troupe::etcd {

// Make it with std::make_shared, and call Start once. Releasing it ends the work. One step runs at a time.
class SnapshotStream : public std::enable_shared_from_this<SnapshotStream> {
 public:
  SnapshotStream(const ServingNode& node, std::shared_ptr<ReplyPool> pool, std::shared_ptr<RunningSnapshots> running,
                 std::string keyspace, std::shared_ptr<ClientSink> sink)
      : node_(node),
        memory_(std::move(pool)),
        keyspace_(std::move(keyspace)),
        sink_(std::move(sink)),
        running_(std::move(running)) {}
  ~SnapshotStream() { running_->End(id_); }

  void Start();

 private:
  // A callback that runs the step unless the stream is gone.
  template <typename... Arguments>
  auto Resume(void (SnapshotStream::*step)(Arguments...)) {
    return [weak = weak_from_this(), step](Arguments... arguments) {
      if (const auto self = weak.lock()) (*self.*step)(std::forward<Arguments>(arguments)...);
    };
  }

  void OnMemory(const absl::Status& reserved);
  void ReadPage();
  void TryPage();
  void OnFailure(const absl::Status& error);
  void OnPage(absl::StatusOr<EtcdSnapshotPage> page);
  void TakeHead(const EtcdSnapshotPage& page);
  void TakeKeys(const EtcdSnapshotPage& page);
  void BeginPass();
  void ReportMeasured(size_t bytes);
  void SendNext();
  void Send(std::string blob);

  const ServingNode& node_;
  ReplyMemory memory_;
  const std::string keyspace_;
  const std::shared_ptr<ClientSink> sink_;
  const std::shared_ptr<RunningSnapshots> running_;
  const uint64_t id_ = running_->Begin(keyspace_, node_.executor().Now());

  EtcdSnapshotQuery query_;  // has no `from` after a pass's last page
  Instant page_deadline_;
  etcdserverpb::ResponseHeader header_;
  LeaseTtls leases_;
  std::optional<bolt::Layout> layout_;  // known after the first pass
  std::optional<SnapshotWriter> writer_;
  std::string output_;
  size_t output_sent_ = 0;
  uint64_t remaining_bytes_ = 0;  // without the checksum, as in etcd
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_STREAM_H_
