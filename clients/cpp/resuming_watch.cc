#include "clients/cpp/resuming_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/stream_reader.h"
#include "kvstore/keyspace/limits.h"
#include "troupe/kv/v1/coordination.grpc.pb.h"

namespace troupe {
namespace {

// A stream that fails sooner does not reset the backoff.
constexpr absl::Duration kStableStream = absl::Seconds(2);
// Stands in for longer timeouts, which would overflow the clock's arithmetic.
constexpr absl::Duration kLongestNext = absl::Hours(24 * 365 * 100);

// Anything else may be one node's problem, or pass.
bool EndsWatch(const absl::Status& status) {
  return absl::IsOutOfRange(status) || absl::IsInvalidArgument(status) || IsAccessError(status);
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

}  // namespace

absl::StatusOr<std::unique_ptr<KeyWatch>> ResumingWatch::Start(FailoverCalls& calls, std::string_view key,
                                                               const WatchOptions& options, absl::Duration timeout) {
  if (options.max_silence <= absl::ZeroDuration()) return absl::InvalidArgumentError("max_silence must be positive");
  std::unique_ptr<ResumingWatch> owner(new ResumingWatch(calls, key, options));
  ResumingWatch& watch = *owner;
  watch.thread_ = std::thread([&watch, timeout] {
    absl::Status end = watch.Follow(timeout);
    const MutexLock lock(watch.mutex_);
    watch.end_ = std::move(end);
    watch.changed_.NotifyAll();
  });
  const MutexLock lock(watch.mutex_);
  watch.changed_.Wait(watch.mutex_,
                      [&]() TROUPE_REQUIRES(watch.mutex_) { return watch.ready_.has_value() || !watch.end_.ok(); });
  if (!watch.ready_.has_value()) return watch.end_;
  return std::unique_ptr<KeyWatch>(std::move(owner));
}

ResumingWatch::ResumingWatch(FailoverCalls& calls, std::string_view key, const WatchOptions& options)
    : calls_(calls), max_silence_(options.max_silence), scope_(calls), wake_on_cancel_(cancel_, [this] {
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

absl::Status ResumingWatch::Follow(absl::Duration timeout) {
  const FailoverCalls::Rpc read = std::bind_front(&ResumingWatch::ReadOneStream, this);
  const auto may_establish = [this](const absl::Status& error) {
    return !established_ && (IsRetryable(error) || absl::IsResourceExhausted(error));
  };
  absl::Status status = calls_.Call({.timeout = timeout, .cancel = cancel_, .retry_if = may_establish}, read);
  for (RetryBackoff backoff; established_ && !EndsWatch(status) && !cancel_.stop_requested();) {
    {
      const MutexLock lock(mutex_);
      break_unreported_ |= idle_.connection.ok();
      idle_.connection = status;
      changed_.NotifyAll();
    }
    if (!PauseUnlessCancelled(backoff.PauseAfter(status), cancel_)) break;
    const absl::Time begin = absl::Now();
    status = calls_.Attempt(std::min(max_silence_, kMaxTimeout), cancel_, read);
    if (absl::Now() - begin > kStableStream) backoff = {};
  }
  return cancel_.stop_requested() ? absl::CancelledError("the watch was cancelled") : status;
}

grpc::Status ResumingWatch::ReadOneStream(Connection& connection, grpc::ClientContext* context) {
  kv::v1::WatchService::Stub stub(connection.channel);
  bool received = false;
  grpc::Status status = ReadStream<kv::v1::WatchResponse>(
      *context, absl::FromChrono(context->deadline()) - absl::Now(), max_silence_,
      [&](grpc::CompletionQueue* queue) { return stub.AsyncWatch(context, request_, queue, nullptr); },
      [&](kv::v1::WatchResponse& response) {
        received = true;
        return HandOver(response);
      });
  if (status.ok()) return {grpc::StatusCode::UNAVAILABLE, absl::StrCat(connection.address, " ended the watch")};
  if (received && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    return {status.error_code(),
            absl::StrCat(connection.address, " has sent nothing for ", absl::FormatDuration(max_silence_))};
  }
  return status;
}

bool ResumingWatch::HandOver(kv::v1::WatchResponse& response) {
  calls_.sessions().RefreshNodes();
  Batch batch{.events = {}, .cursor = response.cursor(), .synced = response.synced()};
  batch.events.reserve(static_cast<size_t>(response.events_size()));
  for (kv::v1::WatchEvent& event : *response.mutable_events()) batch.events.push_back(TakeEvent(event));

  const MutexLock lock(mutex_);
  idle_.connection = absl::OkStatus();
  break_unreported_ = false;
  changed_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return cancel_.stop_requested() || !ready_.has_value(); });
  if (cancel_.stop_requested()) return false;
  established_ = true;
  request_.set_cursor(batch.cursor);
  ready_ = std::move(batch);
  changed_.NotifyAll();
  return true;
}

}  // namespace troupe
