// KeyWatch over the network. A thread reads the stream, replaces it when it fails, and hands over one batch at a time,
// so a slow caller holds the node back through flow control.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_WATCH_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_WATCH_H_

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
#include "clients/cpp/internal/calls/resuming_reader.h"
#include "clients/cpp/key_watch.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class ResumingWatch final : public KeyWatch, private ResumingReader<kv::v1::WatchRequest, kv::v1::WatchResponse> {
 public:
  // See CoordinationApi::Watch.
  static absl::StatusOr<std::unique_ptr<KeyWatch>> Start(RetryingCalls& calls, std::string_view key,
                                                         const WatchOptions& options, absl::Duration timeout);
  ~ResumingWatch() override;

  absl::StatusOr<Batch> Next(absl::Duration timeout) override;
  void Cancel() override { scope_.Cancel(); }

 private:
  ResumingWatch(RetryingCalls& calls, std::string_view key, const WatchOptions& options);

  // Waits until the previous batch is taken.
  bool OnResponse(kv::v1::WatchResponse& response, ClientStream& stream) override;
  bool OnBreak(const absl::Status& error, bool was_open) override;

  RetryingCalls& calls_;

  Mutex mutex_;
  CondVar changed_;
  std::optional<Batch> ready_ TROUPE_GUARDED_BY(mutex_);
  Batch idle_ TROUPE_GUARDED_BY(mutex_);  // what Next gives without news: the caller's position and the connection
  bool break_unreported_ TROUPE_GUARDED_BY(mutex_) = false;
  absl::Status end_ TROUPE_GUARDED_BY(mutex_);

  CancelScope scope_;
  const std::stop_token cancel_ = scope_.token();
  const std::stop_callback<std::function<void()>> wake_on_cancel_;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_WATCH_H_
