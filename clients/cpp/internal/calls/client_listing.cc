// Client's List and Scan.
#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/internal/calls/client_stream.h"
#include "clients/cpp/internal/calls/grpc_status.h"
#include "clients/cpp/internal/calls/request_wire.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

template <typename Request>
void SetKeyRange(const KvApi::KeyRange& range, Request& request) {
  if (range == KvApi::KeyRange()) return;
  request.mutable_range()->set_from_key(range.from);
  request.mutable_range()->set_to_key(range.to);
  request.mutable_range()->set_reverse(range.reverse);
}

kv::v1::ScanRequest ScanRequestOf(const KvApi::ScanQuery& query, absl::Duration timeout) {
  kv::v1::ScanRequest request;
  request.set_prefix(query.prefix);
  request.set_after(query.after);
  request.set_keys_only(query.keys_only);
  request.set_snapshot(query.snapshot);
  SetKeyRange(query.range, request);
  request.set_message_timeout_ms(
      static_cast<uint32_t>(absl::ToInt64Milliseconds(std::clamp(timeout, absl::Milliseconds(1), kMaxTimeout))));
  return request;
}

// Replaces the errors after which another scan would resume.
absl::Status SnapshotFailure(const absl::Status& cause) {
  if (!IsRetryable(cause) && !absl::IsAborted(cause)) return cause;
  const char* const hint =
      absl::IsCancelled(cause)
          ? "; a busy node ends a scan that is left unread for 30 s, so write to a file if the reader is slow"
          : "";
  return absl::AbortedError(absl::StrCat("the snapshot was lost before its last key (", cause.message(),
                                         "); start again from the first", hint));
}

}  // namespace

absl::StatusOr<KvApi::ListPage> Client::List(const ListQuery& query, absl::Duration timeout) {
  kv::v1::ListRequest request;
  request.set_prefix(query.prefix);
  request.set_page_size(query.page_size);
  request.set_page_token(query.page_token);
  request.set_keys_only(query.keys_only);
  SetKeyRange(query.range, request);
  auto response = unary_->Call(&kv::v1::KvService::Stub::List, request, {timeout});
  if (!response.ok()) return response.status();
  ListPage page;
  page.entries.reserve(response->entries().size());
  for (kv::v1::Entry& entry : *response->mutable_entries()) page.entries.push_back(TakeEntry(entry));
  page.next_page_token = response->next_page_token();
  return page;
}

absl::Status Client::Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each, absl::Duration timeout) {
  kv::v1::ScanRequest request = ScanRequestOf(query, timeout);
  const std::stop_token cancel = unary_->CancelToken();
  bool progressed = false;
  // Ends the scan. An attempt that sets it reports success, so that it is not retried.
  std::optional<absl::Status> result;
  const auto read = [&](const Connection& connection, grpc::ClientContext* context) {
    ClientStream stream(connection.channel, *context, request, {"/troupe.kv.v1.KvService/Scan", timeout});
    kv::v1::ScanResponse response;
    while (!result.has_value() && stream.Read(response, absl::Now() + timeout)) {
      for (int i = 0; !result.has_value() && i < response.entries_size(); ++i) {
        progressed = true;
        request.set_after(response.entries(i).key());
        if (!each(TakeEntry(*response.mutable_entries(i)))) result = absl::OkStatus();
      }
    }
    const grpc::Status status = stream.Finish(response);
    if (result.has_value()) return grpc::Status::OK;
    if (!status.ok() && query.snapshot && progressed && !cancel.stop_requested()) {
      result = SnapshotFailure(ToAbsl(status));
    }
    return result.has_value() ? grpc::Status::OK : status;
  };
  RetryBackoff backoff;
  for (absl::Duration left = timeout;;) {
    progressed = false;
    const absl::Time deadline = absl::Now() + left;
    absl::Status status = unary_->Run(read, {left}, cancel);
    if (result.has_value()) return *result;
    // A shard's view is lost with its leader, even before the first key. Or the node has gone, or is overloaded.
    const bool interrupted = progressed && (RetryHintOf(status).has_value() || absl::IsUnavailable(status));
    if (query.snapshot || NoNodeAnswered(status) || !(interrupted || absl::IsAborted(status))) return status;
    if (progressed) backoff = {};
    const absl::Duration pause = backoff.PauseAfter(status);
    left = progressed ? timeout : deadline - absl::Now() - pause;
    if (left <= absl::ZeroDuration()) return status;
    if (!PauseUnlessCancelled(pause, cancel)) return absl::CancelledError("cancelled");
  }
}

absl::StatusOr<uint64_t> Client::Count(const ScanQuery& query, const std::function<void(uint64_t)>& on_progress,
                                       absl::Duration timeout) {
  constexpr int kMaxAttempts = 3;
  kv::v1::ScanRequest request = ScanRequestOf(query, timeout);
  request.set_count_only(true);
  uint64_t count = 0;
  const auto read = [&](const Connection& connection, grpc::ClientContext* context) {
    count = 0;
    ClientStream stream(connection.channel, *context, request, {"/troupe.kv.v1.KvService/Scan", timeout});
    kv::v1::ScanResponse response;
    while (stream.Read(response, absl::Now() + timeout)) {
      // A node that is not upgraded yet sends the keys instead. Ignoring those would give a wrong count.
      count += response.count() + static_cast<uint64_t>(response.entries_size());
      if (on_progress != nullptr) on_progress(count);
    }
    return stream.Finish(response);
  };
  // A count cannot resume, so it starts again if a shard's view or the node is lost.
  for (int attempt = 1;; ++attempt) {
    absl::Status status = unary_->Run(read, {timeout}, unary_->CancelToken());
    if (status.ok()) return count;
    const bool interrupted = absl::IsAborted(status) || (count > 0 && IsRetryable(status));
    if (!interrupted || attempt == kMaxAttempts) return status;
  }
}

}  // namespace troupe
