// KeyWatch over the network. A thread reads the stream, replaces it when it fails, and hands over one batch at a time,
// so a slow caller holds the node back through flow control.
#ifndef TROUPE_CLIENTS_CPP_RESUMING_WATCH_H_
#define TROUPE_CLIENTS_CPP_RESUMING_WATCH_H_

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "clients/cpp/failover_calls.h"
#include "clients/cpp/key_watch.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class ResumingWatch final : public KeyWatch {
 public:
  // See CoordinationApi::Watch.
  static absl::StatusOr<std::unique_ptr<KeyWatch>> Start(FailoverCalls& calls, std::string_view key,
                                                         const WatchOptions& options, absl::Duration timeout);
  ~ResumingWatch() override;

  absl::StatusOr<Batch> Next(absl::Duration timeout) override;
  void Cancel() override { scope_.Cancel(); }

 private:
  ResumingWatch(FailoverCalls& calls, std::string_view key, const WatchOptions& options);

  // Returns the error that ends the watch.
  absl::Status Follow(absl::Duration timeout);
  grpc::Status ReadOneStream(Connection& connection, grpc::ClientContext* context);
  // Waits until the previous batch is taken. Returns false if the watch was cancelled.
  bool HandOver(kv::v1::WatchResponse& response);

  FailoverCalls& calls_;
  const absl::Duration max_silence_;
  // Only the thread uses these two.
  kv::v1::WatchRequest request_;  // with the cursor of the last batch that was handed over
  bool established_ = false;

  Mutex mutex_;
  CondVar changed_;
  std::optional<Batch> ready_ TROUPE_GUARDED_BY(mutex_);
  Batch idle_ TROUPE_GUARDED_BY(mutex_);  // what Next gives without news: the caller's position and the connection
  bool break_unreported_ TROUPE_GUARDED_BY(mutex_) = false;
  absl::Status end_ TROUPE_GUARDED_BY(mutex_);

  FailoverCalls::Scope scope_;
  const std::stop_token cancel_ = scope_.token();
  const std::stop_callback<std::function<void()>> wake_on_cancel_;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_RESUMING_WATCH_H_
