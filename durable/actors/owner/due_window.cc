#include "durable/actors/owner/due_window.h"

#include <iterator>
#include <utility>

#include "durable/actors/rows/actor_rows.h"

namespace troupe::durable {

void DueWindow::Insert(Due due) {
  if (missing_after_.has_value() && due.key > *missing_after_) return;
  keys_[std::move(due.key)] |= due.is_row;
  if (keys_.size() <= kMaxKeys) return;
  keys_.erase(std::prev(keys_.end()));
  MarkMissingAfter(keys_.rbegin()->first);
}

std::optional<DueWindow::Due> DueWindow::Pop(int64_t now_ms) {
  if (keys_.empty() || NextTime() > now_ms) return std::nullopt;
  auto first = keys_.extract(keys_.begin());
  return Due{std::move(first.key()), first.mapped()};
}

int64_t DueWindow::NextTime() const { return keys_.empty() ? 0 : TimeOfDueKey(keys_.begin()->first); }

std::optional<std::string> DueWindow::BeginScan() {
  if (scanning_after_.has_value() || !missing_after_.has_value()) return std::nullopt;
  if (!keys_.empty() && keys_.begin()->first <= *missing_after_) return std::nullopt;
  scanning_after_ = std::exchange(missing_after_, std::nullopt);
  return scanning_after_;
}

void DueWindow::OnScanned(const std::vector<std::string>& keys, bool more) {
  if (more) MarkMissingAfter(keys.empty() ? *scanning_after_ : keys.back());
  for (const std::string& key : keys) Insert({key, /*is_row=*/true});
  scanning_after_.reset();
}

void DueWindow::MarkMissingAfter(const std::string& key) {
  if (!missing_after_.has_value() || key < *missing_after_) missing_after_ = key;
}

}  // namespace troupe::durable
