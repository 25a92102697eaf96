#include "clients/cpp/internal/calls/resuming_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clients/cpp/fork_guard.h"

namespace troupe {
namespace {

// Stands in for longer timeouts, which would overflow the clock's arithmetic.
constexpr absl::Duration kLongestNext = absl::Hours(24 * 365 * 100);

Recovery RetryWatch(const absl::Status& error) {
  Recovery recovery = RetryIfTransient(error);
  if (absl::IsResourceExhausted(error)) recovery.retry = Recovery::kUntilDeadline;
  return recovery;
}

KeyWatch::Event TakeEvent(kv::v1::WatchEvent& wire) {
  using Type = KeyWatch::Event::Type;
  const Type removal = wire.type() == kv::v1::WatchEvent::EXPIRE ? Type::kExpire : Type::kDelete;
  return {.type = wire.type() == kv::v1::WatchEvent::PUT ? Type::kPut : removal,
          .key = std::move(*wire.mutable_key()),
          .value = std::move(*wire.mutable_value()),
          .version = wire.version(),
          .lease = wire.lease(),
          .shard = wire.shard(),
          .initial = wire.initial()};
}

// Keeps the child of a fork from waiting for the thread of its parent's watch.
class ForkGuardedWatch final : public KeyWatch {
 public:
  explicit ForkGuardedWatch(std::unique_ptr<KeyWatch> watch) : watch_(std::move(watch)) {}

  absl::StatusOr<Batch> Next(absl::Duration timeout) override {
    if (absl::Status usable = internal::CheckNotForked(); !usable.ok()) return usable;
    return watch_->Next(timeout);
  }
  void Cancel() override {
    if (!internal::GrpcIsInherited()) watch_->Cancel();
  }

 private:
  const internal::ClientPtr<KeyWatch> watch_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<KeyWatch>> ResumingWatch::Start(RetryingCalls& calls, std::string_view key,
                                                               const WatchOptions& options, absl::Duration timeout) {
  if (options.max_silence <= absl::ZeroDuration()) return absl::InvalidArgumentError("max_silence must be positive");
  std::unique_ptr<ResumingWatch> owner(new ResumingWatch(calls, key, options));
  ResumingWatch& watch = *owner;
  watch.thread_ = std::thread([&watch, timeout] {
    absl::Status end = watch.Follow(watch.calls_, {timeout, RetryWatch}, watch.cancel_);
    if (watch.cancel_.stop_requested()) end = absl::CancelledError("the watch was cancelled");
    const MutexLock lock(watch.mutex_);
    watch.end_ = std::move(end);
    watch.changed_.NotifyAll();
  });
  const MutexLock lock(watch.mutex_);
  watch.changed_.Wait(watch.mutex_,
                      [&]() TROUPE_REQUIRES(watch.mutex_) { return watch.ready_.has_value() || !watch.end_.ok(); });
  if (!watch.ready_.has_value()) return watch.end_;
  return std::unique_ptr<KeyWatch>(std::make_unique<ForkGuardedWatch>(std::move(owner)));
}

ResumingWatch::ResumingWatch(RetryingCalls& calls, std::string_view key, const WatchOptions& options)
    : ResumingReader({"/troupe.kv.v1.WatchService/Watch", options.max_silence},
                     {.ended = " ended the watch",
                      .silent = absl::StrCat(" has sent nothing for ", absl::FormatDuration(options.max_silence))}),
      calls_(calls),
      scope_(calls),
      wake_on_cancel_(cancel_, [this] {
        const MutexLock lock(mutex_);
        changed_.NotifyAll();
      }) {
  request_.set_key(key.data(), key.size());
  request_.set_prefix(options.prefix);
  request_.set_initial_state(options.initial_state);
  request_.set_keys_only(options.keys_only);
  request_.set_cursor(options.cursor);
}

ResumingWatch::~ResumingWatch() {
  scope_.Cancel();
  thread_.join();
}

absl::StatusOr<KeyWatch::Batch> ResumingWatch::Next(absl::Duration timeout) {
  const MutexLock lock(mutex_);
  changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(std::clamp(timeout, absl::ZeroDuration(), kLongestNext)),
                   [this]() TROUPE_REQUIRES(mutex_) {
                     return cancel_.stop_requested() || ready_.has_value() || break_unreported_ || !end_.ok();
                   });
  if (cancel_.stop_requested()) return absl::CancelledError("the watch was cancelled");
  if (!ready_.has_value() && !end_.ok()) return end_;
  break_unreported_ = false;
  if (!ready_.has_value()) return idle_;
  Batch batch = *std::exchange(ready_, std::nullopt);
  changed_.NotifyAll();
  idle_.cursor = batch.cursor;
  idle_.synced = batch.synced;
  batch.connection = idle_.connection;
  return batch;
}

bool ResumingWatch::OnBreak(const absl::Status& error, bool /*was_open*/) {
  const MutexLock lock(mutex_);
  break_unreported_ |= idle_.connection.ok();
  idle_.connection = error;
  changed_.NotifyAll();
  return true;
}

bool ResumingWatch::OnResponse(kv::v1::WatchResponse& response, ClientStream& /*stream*/) {
  calls_.RefreshNodes();
  Batch batch{.events = {}, .cursor = response.cursor(), .synced = response.synced()};
  batch.events.reserve(static_cast<size_t>(response.events_size()));
  for (kv::v1::WatchEvent& event : *response.mutable_events()) batch.events.push_back(TakeEvent(event));

  const MutexLock lock(mutex_);
  idle_.connection = absl::OkStatus();
  break_unreported_ = false;
  changed_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return cancel_.stop_requested() || !ready_.has_value(); });
  if (cancel_.stop_requested()) return false;
  MarkOpen();
  request_.set_cursor(batch.cursor);
  ready_ = std::move(batch);
  changed_.NotifyAll();
  return true;
}

}  // namespace troupe
