#include "durable/actors/activation/commit_queue.h"

#include <algorithm>
#include <iterator>

#include "cluster/tracing/trace_context.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

constexpr size_t kFullBatchRows = 300;
constexpr size_t kFullBatchBytes = 256 << 10;

}  // namespace

void CommitQueue::Write(RowKey key, std::optional<std::string> value) {
  open_.changed = true;
  open_.bytes += key.key.size() + (value.has_value() ? value->size() : 0);
  open_.rows.insert_or_assign(open_.rows.end(), std::move(key), std::move(value));
}

const std::optional<std::string>* CommitQueue::Find(const RowKey& key) const {
  if (const auto row = open_.rows.find(key); row != open_.rows.end()) return &row->second;
  if (!in_flight()) return nullptr;
  const auto row = flying_->rows.find(key);
  return row == flying_->rows.end() ? nullptr : &row->second;
}

bool CommitQueue::full() const {
  return open_.rows.size() >= kFullBatchRows || open_.bytes >= kFullBatchBytes ||
         open_.waiters.size() >= kMaxQueueMessages || open_.tells.size() >= kMaxQueueMessages ||
         open_.reply_bytes >= kMaxQueueBytes;
}

void CommitQueue::ReplyAfterCommit(Waiter waiter) {
  if (waiter.result.ok()) open_.reply_bytes += waiter.result->protobuf().size() + waiter.result->json().size();
  open_.waiters.push_back(std::move(waiter));
}

void CommitQueue::TellAfterCommit(actor::v1::Call tell) {
  open_.reply_bytes += tell.ByteSizeLong();
  open_.tells.push_back(std::move(tell));
}

void CommitQueue::AddTrace(const std::string& context) {
  if (context.empty() || (!open_.traces.empty() && open_.traces.back() == context)) return;
  if (TraceContext::Parse(TraceparentIn(context)).value_or(TraceContext()).sampled) open_.traces.push_back(context);
}

WriteKeys CommitQueue::BeginCommit(std::string head_key, std::optional<std::string> head) {
  // It has no request ID, since it is never retried: after any failure, the actor is loaded again.
  WriteKeys commit{.all_or_none = true, .adds_data = open_.adds_data};
  commit.writes.reserve(open_.rows.size() + 1);
  Condition fence = version_ == 0 ? Condition::IfAbsent() : Condition::IfVersion(version_);
  commit.writes.push_back({.key = std::move(head_key),
                           .value = std::move(head),
                           .condition = std::move(fence),
                           .kind = SystemKind::kActor});
  for (const auto& [key, value] : open_.rows)
    commit.writes.push_back({.key = key.key, .value = value, .kind = key.kind});
  BeginCheck();
  return commit;
}

void CommitQueue::BeginCheck() { flying_ = std::exchange(open_, {}); }

std::vector<RowKey> CommitQueue::Complete(uint64_t version) {
  Batch batch = *std::exchange(flying_, std::nullopt);
  version_ = version;
  ++committed_;
  for (Waiter& waiter : batch.waiters) waiter.reply(std::move(waiter.result));
  std::ranges::move(batch.tells, std::back_inserter(ready_tells_));
  std::vector<RowKey> written;
  written.reserve(batch.rows.size());
  while (!batch.rows.empty()) written.push_back(std::move(batch.rows.extract(batch.rows.begin()).key()));
  return written;
}

void CommitQueue::Abort(const absl::Status& error, bool unknown) {
  const auto fail_uncommitted = [&](Batch& batch) {
    for (Waiter& waiter : batch.waiters) waiter.reply(waiter.handler_may_have_run ? AfterUndoneTurn(error) : error);
  };
  if (in_flight() && unknown && flying_->changed) {
    for (Waiter& waiter : flying_->waiters) waiter.reply(MaybeDelivered(error));
  } else if (in_flight()) {
    fail_uncommitted(*flying_);
  }
  fail_uncommitted(open_);
  flying_.reset();
  open_ = {};
}

}  // namespace troupe::durable
