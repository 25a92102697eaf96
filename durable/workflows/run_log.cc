#include "durable/workflows/run_log.h"

namespace troupe::durable {

bool RunLog::Append(pb::RunRecord record) {
  bytes_ += record.ByteSizeLong();
  const pb::RunRecord& added = records_.emplace_back(std::move(record));
  switch (added.record_case()) {
    case pb::RunRecord::kBegun:
      beginning_ = &added.begun();
      return true;
    case pb::RunRecord::kMade:
      return AddEntry(added.made());
    case pb::RunRecord::kFinished:
      return Finish(added);
    case pb::RunRecord::kSignalled:
      signals_.push_back(&added.signalled());
      MarkUnread(static_cast<uint32_t>(signals_.size() - 1));
      return true;
    case pb::RunRecord::kWithdrawn:
      if (added.withdrawn() >= entries_.size()) return false;
      entries_[added.withdrawn()].withdrawn = true;
      return true;
    case pb::RunRecord::kChildOwes:
      if (!IsFailedChild(added.child_owes().entry())) return false;
      entries_[added.child_owes().entry()].child_owes = added.child_owes().owes();
      return true;
    default:
      return false;
  }
}

bool RunLog::AppendPage(const std::string& page) {
  pb::RunPage parsed;
  if (!parsed.ParseFromString(page)) return false;
  for (pb::RunRecord& record : *parsed.mutable_records()) {
    if (!Append(std::move(record))) return false;
  }
  return true;
}

bool RunLog::AddEntry(const pb::RunRecord::Made& made) {
  if (made.entry() < entries_.size()) {
    // An unsent call has been sent.
    return std::exchange(entries_[made.entry()].made, &made)->unsent();
  }
  if (made.entry() > entries_.size() || (made.has_replaces() && made.replaces() >= made.entry())) return false;
  if (made.has_replaces()) {
    Entry& loser = entries_[made.replaces()];
    if (!std::exchange(loser.replaced, true) && loser.signal.has_value()) MarkUnread(*loser.signal);
  }
  entries_.push_back({.made = &made});
  if (SendsRequest(made.kind())) open_calls_.insert(made.entry());
  if (made.kind() == actor::v1::Run::Entry::SIGNAL || made.kind() == actor::v1::Run::Entry::SLEEP) {
    open_waits_.insert(made.entry());
  }
  return true;
}

bool RunLog::Finish(const pb::RunRecord& record) {
  const uint32_t position = record.finished().entry();
  if (open_calls_.erase(position) + open_waits_.erase(position) == 0) return false;
  entries_[position].outcome = &record.finished();
  finished_.push_back(position);
  if (!record.has_signal()) return true;
  if (unread_.erase(record.signal()) == 0) return false;
  unread_by_name_.erase({signal(record.signal()).name(), record.signal()});
  entries_[position].signal = record.signal();
  return true;
}

void RunLog::MarkUnread(uint32_t number) {
  unread_.insert(number);
  unread_by_name_.emplace(signal(number).name(), number);
}

bool RunLog::IsFailedChild(uint32_t position) const {
  if (position >= entries_.size()) return false;
  const Entry& entry = entries_[position];
  return entry.made->kind() == actor::v1::Run::Entry::CHILD && entry.outcome != nullptr && entry.outcome->has_error();
}

const std::string& RunLog::ValueOf(const Entry& entry) const {
  return entry.signal.has_value() ? signal(*entry.signal).json() : entry.outcome->json();
}

std::optional<uint32_t> RunLog::FindUnread(std::string_view name, uint32_t from) const {
  const auto found = unread_by_name_.lower_bound({name, from});
  if (found == unread_by_name_.end() || found->first != name) return std::nullopt;
  return found->second;
}

}  // namespace troupe::durable
