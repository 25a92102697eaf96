#include "durable/actors/activation/actor_record.h"

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/reserved_types.h"

namespace troupe::durable {

void ActorRecord::Load(pb::ActorHead head, uint64_t version) {
  head_ = std::move(head);
  if (!CountsOutcomes(head_)) head_.clear_outcomes();
  commits_.set_version(version);
}

// No stored counter would do, because a restore or a recovery sets it back.
void ActorRecord::AssignId(pb::QueuedMessage& message, const std::string& target) {
  if (!message.id().empty()) return;
  message.set_id(FormatMessageId(ShortNameOf(target).value_or(target), owner_.token, TakeNumber()));
}

absl::Status ActorRecord::AdmitChange(bool adds_data) {
  if (!shortage_.Allows(adds_data)) {
    return Undelivered(CallError::OVERLOADED,
                       absl::StrCat("the shard of ", name_, " cannot serve it (", shortage_.refusal.message(), ")"));
  }
  if (adds_data) commits_.MarkAddsData();
  return absl::OkStatus();
}

bool ActorRecord::MayUseDiskReserve(const actor::v1::Call& call) const {
  return troupe::MayUseDiskReserve(TypeOfActor(name_), call.message());
}

void ActorRecord::SetDue(int64_t due_ms) {
  if (due_ms == head_.due_ms()) return;
  if (head_.due_ms() != 0) commits_.Write({keys_.Due(head_.due_ms()), SystemKind::kActorDue}, std::nullopt);
  if (due_ms != 0) commits_.Write({keys_.Due(due_ms), SystemKind::kActorDue}, "");
  head_.set_due_ms(due_ms);
}

void ActorRecord::MarkSuspended(const absl::Status& error, const ActorTime& now) {
  const bool has_state = head_.has_state() || head_.has_run() || head_.journal().last() > head_.journal().deleted();
  if (head_.has_suspension() || !has_state || !shortage_.refusal.ok()) return;
  pb::ActorSuspension& suspension = *mutable_head().mutable_suspension();
  suspension.set_since_ms(now.wall_ms);
  suspension.set_error(CauseOf(error));
  Put(keys_.Suspension(), "");
}

void ActorRecord::ClearSuspension() {
  if (!head_.has_suspension() || shortage_.total) return;
  mutable_head().clear_suspension();
  Delete(keys_.Suspension());
}

const ActorRecord::Row* ActorRecord::Fetch(const std::string& key, uint64_t min_revision) {
  if (const Row* written = commits_.Find({key, SystemKind::kActor})) return written;
  const auto [entry, is_new] = fetched_.try_emplace(key);
  if (is_new) {
    entry->second.read = ++last_read_;
    reads_.push_back({key, last_read_, min_revision});
  }
  return entry->second.read == 0 ? &entry->second.row : nullptr;
}

void ActorRecord::OnRead(const RowRead& read, Row row) {
  const auto entry = fetched_.find(read.key);
  if (entry != fetched_.end() && entry->second.read == read.id) entry->second = {0, std::move(row)};
}

WriteKeys ActorRecord::BeginCommit(const ActorTime& now) {
  *head_.mutable_written() = now.Stamp();
  return commits_.BeginCommit(keys_.Head(), head_.SerializeAsString());
}

WriteKeys ActorRecord::BeginRemoval() {
  SetDue(0);
  head_.clear_receipts();
  commits_.MarkHeadChanged();
  return commits_.BeginCommit(keys_.Head(), std::nullopt);
}

void ActorRecord::OnCommitted(uint64_t version) {
  // A read that began before the commit may have missed it.
  for (const RowKey& written : commits_.Complete(version)) fetched_.erase(written.key);
}

}  // namespace troupe::durable
