#include "kvstore/replica/commands/answered_requests.h"

#include <glog/logging.h>

#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace {

// Rows are dropped so many milliseconds' worth at a time, since each time costs all reads a little.
constexpr uint64_t kDroppedAtOnce = 30'000;
// A row goes to other nodes in one frame. It is full at this size, and ends with the entry that fills it.
constexpr size_t kRowBytes = 1 << 20;
// A number is never left out, since the answer to an increment is made from it.
constexpr size_t kLongestNumber = 20;

static_assert(kWritesComeAgain < absl::Milliseconds(AnsweredRequests::kKeptWhenFull),
              "a write that comes again late, and waits on its way, must be known");

void SetRequestOfAnswer(const RequestId& id, AnsweredRequests::Entry entry, internal::v1::ShardAnswers::Answer& row) {
  row.set_entry(entry.index.value());
  row.set_clock(entry.clock);
  row.set_client_high(id.client.high);
  row.set_client_low(id.client.low);
  row.set_sequence(id.sequence);
  row.set_first_unacked(id.first_unacked);
  row.set_fingerprint(id.fingerprint.bits);
}

}  // namespace

AnsweredRequests::AnsweredRequests() : unsaved_(std::make_unique<internal::v1::ShardAnswers>()) {}
AnsweredRequests::~AnsweredRequests() = default;
AnsweredRequests::AnsweredRequests(AnsweredRequests&&) noexcept = default;
AnsweredRequests& AnsweredRequests::operator=(AnsweredRequests&&) noexcept = default;

absl::StatusOr<AnsweredRequests> AnsweredRequests::Restore(const std::vector<AnswersRow>& rows,
                                                           const AppliedPoint& applied) {
  AnsweredRequests restored;
  const auto is_partial = [&](raft::LogIndex entry) {
    return applied.partial_requests > 0 && entry > applied.point.index;
  };
  for (const AnswersRow& row : rows) {
    internal::v1::ShardAnswers answers;
    if (!answers.ParseFromString(row.row)) return absl::DataLossError("a row of answers is malformed");
    Entry entry;
    for (internal::v1::ShardAnswers::Answer& answer : *answers.mutable_answers()) {
      entry = {raft::LogIndex(answer.entry()), answer.clock()};
      const RequestId id{{answer.client_high(), answer.client_low()},
                         answer.sequence(),
                         answer.first_unacked(),
                         {answer.fingerprint()}};
      // The client had been forgotten by then, with all that it had done before.
      const auto known = restored.by_id_.find(id.client);
      if (answer.is_new_client() && known != restored.by_id_.end()) {
        restored.clients_.erase(known->second);
        restored.by_id_.erase(known);
      }
      std::vector<WriteOutcome> outcomes;
      for (internal::v1::ShardWriteOutcome& outcome : *answer.mutable_outcomes()) {
        outcomes.push_back(DecodeOutcome(outcome));
      }
      if (is_partial(entry.index)) {
        restored.added_ = entry;
        outcomes = restored.Kept(std::move(outcomes));  // counts their values again
      }
      restored.Remember(id, entry, std::move(outcomes));
    }
    if (is_partial(row.index)) restored.ReopenRow(row);
    if (restored.rows_.empty() || entry.clock >= restored.rows_.back().clock + kDroppedAtOnce) {
      restored.rows_.push_back({row.index, entry.clock});
    }
  }
  restored.Drop(applied.forgotten);
  restored.forgotten_ = applied.forgotten;
  return restored;
}

AnsweredRequests::Known AnsweredRequests::Find(const RequestId& id, uint64_t clock,
                                               std::vector<WriteOutcome>& outcomes) const {
  const auto client = by_id_.find(id.client);
  if (client == by_id_.end()) return Known::kNew;
  if (id.sequence < client->second->first_unacked) return Known::kInUse;
  const auto answer = client->second->answers.find(id.sequence);
  if (answer == client->second->answers.end() || answer->second.entry.clock + kKept < clock) return Known::kNew;
  if (!answer->second.fingerprint.MayEqual(id.fingerprint)) return Known::kInUse;
  outcomes = answer->second.outcomes;
  return Known::kAnswered;
}

std::vector<WriteOutcome> AnsweredRequests::Kept(std::vector<WriteOutcome> outcomes) {
  for (WriteOutcome& outcome : outcomes) {
    if (!outcome.before.has_value() || outcome.is_read) continue;
    // The value of a deleted key is left out already. It still counts, so that a stored log gives the same rows as
    // before.
    const size_t bytes = outcome.before_bytes;
    const bool too_much = bytes > kLongestNumber && value_bytes_ + bytes > kMostValueBytes;
    if (too_much || bytes > kMaxValueBytesInDetails) {
      outcome.before->value.clear();
      outcome.before->value.shrink_to_fit();
    } else {
      value_bytes_ += bytes;
    }
  }
  return outcomes;
}

void AnsweredRequests::Add(const RequestId& id, Entry entry, const std::vector<WriteOutcome>& outcomes) {
  if (entry.index != added_.index) {
    if (unsaved_bytes_ >= kRowBytes) EndRow();
    value_bytes_ = 0;
  }
  added_ = entry;
  std::vector<WriteOutcome> kept = Kept(outcomes);
  internal::v1::ShardAnswers::Answer& row = *unsaved_->add_answers();
  for (const WriteOutcome& outcome : kept) EncodeOutcome(outcome, *row.add_outcomes());
  const bool is_new = Remember(id, entry, std::move(kept));
  row.set_is_new_client(is_new);
  // Requests overtake each other. What counts is what the client has said so far.
  SetRequestOfAnswer({id.client, id.sequence, clients_.back().first_unacked, id.fingerprint}, entry, row);
  unsaved_bytes_ += row.ByteSizeLong();
}

void AnsweredRequests::EndRow() {
  unsaved_rows_.push_back({added_.index, unsaved_->SerializeAsString()});
  unsaved_->Clear();
  unsaved_bytes_ = 0;
}

void AnsweredRequests::ReopenRow(const AnswersRow& row) {
  CHECK(unsaved_->ParseFromString(row.row));
  unsaved_bytes_ = row.row.size();
}

bool AnsweredRequests::Remember(const RequestId& id, Entry entry, std::vector<WriteOutcome> outcomes) {
  const auto [known, is_new] = by_id_.try_emplace(id.client);
  if (is_new) {
    known->second = clients_.emplace(clients_.end());
    known->second->id = id.client;
  } else {
    clients_.splice(clients_.end(), clients_, known->second);
  }
  Client& client = clients_.back();
  client.first_unacked = std::max(client.first_unacked, id.first_unacked);
  client.last = entry;
  client.answers.erase(client.answers.begin(), client.answers.lower_bound(client.first_unacked));
  client.answers[id.sequence] = {entry, id.fingerprint, std::move(outcomes)};
  return is_new;
}

void AnsweredRequests::Forget(uint64_t clock, LimitScale scale) {
  while (!clients_.empty()) {
    const Entry last = clients_.front().last;
    const uint64_t kept = clients_.size() > kMaxClients * scale.requests ? kKeptWhenFull : kKept;
    if (last.clock + kept >= clock) return;
    Drop(last.index);
    forgotten_ = last.index;
  }
}

void AnsweredRequests::Drop(raft::LogIndex last) {
  while (!clients_.empty() && clients_.front().last.index <= last) {
    by_id_.erase(clients_.front().id);
    clients_.pop_front();
  }
}

void AnsweredRequests::Save(Entry last, StateChange& change) {
  if (unsaved_->answers_size() > 0) {
    EndRow();
    std::move(unsaved_rows_.begin(), unsaved_rows_.end(), std::back_inserter(change.answers));
    unsaved_rows_.clear();
    const bool is_partial = change.applied.has_value() && change.applied->partial_requests > 0;
    if (is_partial && added_.index == last.index) ReopenRow(change.answers.back());
    if (rows_.empty() || last.clock >= rows_.back().clock + kDroppedAtOnce) rows_.push_back(last);
  }
  while (!rows_.empty() && rows_.front().clock + kKept < last.clock) {
    change.drop_answers = rows_.front().index;
    rows_.pop_front();
  }
}

std::vector<AnswersRow> AnsweredRequests::Export(uint64_t clock) const {
  std::map<raft::LogIndex, internal::v1::ShardAnswers> by_entry;
  for (const Client& client : clients_) {
    for (const auto& [sequence, answer] : client.answers) {
      if (answer.entry.clock + kKept < clock) continue;
      internal::v1::ShardAnswers::Answer& row = *by_entry[answer.entry.index].add_answers();
      SetRequestOfAnswer({client.id, sequence, client.first_unacked, answer.fingerprint}, answer.entry, row);
      for (const WriteOutcome& outcome : answer.outcomes) EncodeOutcome(outcome, *row.add_outcomes());
    }
  }
  std::vector<AnswersRow> rows;
  for (const auto& [index, answers] : by_entry) {
    if (rows.empty() || rows.back().row.size() >= kRowBytes) rows.emplace_back();
    rows.back().index = index;
    (void)answers.AppendToString(&rows.back().row);
  }
  return rows;
}

}  // namespace troupe
