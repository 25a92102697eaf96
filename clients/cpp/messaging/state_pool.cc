#include "clients/cpp/messaging/state_pool.h"

#include <algorithm>

#include "clients/cpp/internal/messaging/draining_reader.h"
#include "clients/cpp/internal/messaging/handler_pool.h"
#include "troupe/messaging/v1/state_pools.grpc.pb.h"

namespace troupe {
namespace {

using StatePoolStub = messaging::v1::StatePoolService::Stub;

// One call of Watch.
class ResumingStateWatch final : private ResumingReader<messaging::v1::GetStateRequest, messaging::v1::StateValue> {
 public:
  ResumingStateWatch(const std::string& pool, const StatePath& path, const StatePoolRef::Handler& handler,
                     std::stop_token stop)
      : ResumingReader({.method = "/troupe.messaging.v1.StatePoolService/WatchState",
                        .max_silence = kMaxMessagingSilence,
                        .own_connection = true},
                       {.ended = " ended the watch", .silent = " has stopped sending heartbeats"}),
        handler_(handler),
        stop_(std::move(stop)) {
    request_.set_pool(pool);
    request_.mutable_path()->Add(path.begin(), path.end());
  }

  absl::Status Run(const ClientTarget& target, absl::Duration timeout) {
    MessagingCalls calls(target);
    FailoverOptions opening = OwnerFailover(timeout);
    opening.large_reply = false;  // the reader sees to that
    const absl::Status status = Follow(calls, std::move(opening), stop_);
    return status.ok() || stop_.stop_requested() ? result_ : status;
  }

 private:
  bool OnResponse(messaging::v1::StateValue& response, ClientStream& /*stream*/) override {
    if (response.version() == 0) return true;  // a heartbeat
    // A new stream begins with the current value, which the handler may have had.
    if (MarkOpen() && response.json() == last_.json) return true;
    last_ = {response.version(), std::move(*response.mutable_json())};
    result_ = CallHandler(handler_, last_);
    return result_.ok() && !stop_.stop_requested();
  }

  bool OnBreak(const absl::Status& error, bool /*was_open*/) override {
    if (absl::IsNotFound(error) || absl::IsDataLoss(error)) result_ = error;
    return result_.ok();
  }

  const StatePoolRef::Handler& handler_;
  const std::stop_token stop_;
  StatePoolRef::Value last_;
  absl::Status result_;
};

}  // namespace

absl::StatusOr<bool> StatePoolRef::Create(const std::string& initial_json, uint64_t quota_bytes,
                                          absl::Duration timeout) const {
  messaging::v1::CreateStatePoolRequest request;
  request.set_pool(name_);
  request.set_initial_json(initial_json);
  request.set_quota_bytes(quota_bytes);
  const auto response = calls_->Change(&StatePoolStub::CreateStatePool, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->created();
}

absl::Status StatePoolRef::SetQuota(uint64_t quota_bytes, absl::Duration timeout) const {
  messaging::v1::SetStatePoolQuotaRequest request;
  request.set_pool(name_);
  request.set_quota_bytes(quota_bytes);
  return calls_->Change(&StatePoolStub::SetStatePoolQuota, std::move(request), timeout).status();
}

absl::StatusOr<bool> StatePoolRef::Delete(absl::Duration timeout) const {
  messaging::v1::DeleteStatePoolRequest request;
  request.set_pool(name_);
  const auto response = calls_->Change(&StatePoolStub::DeleteStatePool, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->deleted();
}

absl::StatusOr<StatePoolRef::Value> StatePoolRef::Get(const StatePath& path, absl::Duration timeout) const {
  messaging::v1::GetStateRequest request;
  request.set_pool(name_);
  request.mutable_path()->Add(path.begin(), path.end());
  auto response = calls_->Call(&StatePoolStub::GetState, request, OwnerFailover(timeout));
  if (!response.ok()) return response.status();
  return Value{response->version(), std::move(*response->mutable_json())};
}

absl::Status StatePoolRef::ForEachKey(const StatePath& path, const std::function<bool(const std::string&)>& each,
                                      absl::Duration timeout) const {
  messaging::v1::ListStateKeysRequest request;
  request.set_pool(name_);
  request.mutable_path()->Add(path.begin(), path.end());
  do {
    const auto page = calls_->Call(&StatePoolStub::ListStateKeys, request, OwnerFailover(timeout));
    if (!page.ok() || !std::all_of(page->keys().begin(), page->keys().end(), std::cref(each))) return page.status();
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return absl::OkStatus();
}

absl::StatusOr<StatePoolRef::Updated> StatePoolRef::Update(const std::vector<StateEdit>& changes, uint64_t if_version,
                                                           absl::Duration timeout) const {
  messaging::v1::UpdateStateRequest request;
  request.set_pool(name_);
  request.set_if_version(if_version);
  for (const StateEdit& change : changes) {
    messaging::v1::UpdateStateRequest::Operation& operation = *request.add_operations();
    operation.mutable_path()->Add(change.path.begin(), change.path.end());
    if (change.kind == StateEdit::kSet) operation.set_set_json(change.json);
    if (change.kind == StateEdit::kAdd) operation.set_add_json(change.json);
    if (change.kind == StateEdit::kRemove) operation.set_remove(true);
  }
  const auto response = calls_->Change(&StatePoolStub::UpdateState, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return Updated{response->version(), {response->sums_json().begin(), response->sums_json().end()}};
}

absl::Status StatePoolRef::Watch(const StatePath& path, const Handler& handler, const std::stop_token& stop,
                                 absl::Duration timeout) const {
  return ResumingStateWatch(name_, path, handler, stop).Run(calls_->target(), timeout);
}

}  // namespace troupe
