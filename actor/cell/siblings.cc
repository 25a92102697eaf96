#include "actor/cell/siblings.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"

namespace troupe::internal {

Siblings::Siblings(LocalCell& parent) : parent_(parent), budget_(parent.options().children_limit) {}

void Siblings::OnEnded(ActorId child, const absl::Status& failure, bool waits) {
  LocalCell* ended = parent_.rare().children().Find(child);
  if (!parent_.running() || ended == nullptr) return;
  if (!failure.ok()) {
    // The failure of a child that had to end anyway does not count as a further restart.
    if (!plan_.Ends(child) && !SpendRestart(*ended, failure)) return;
    std::vector<ActorId> concerned = parent_.rare().children().Ids();
    const bool all = parent_.options().children == Strategy::kOneForAll;
    // With kRestForOne, a failure restarts only later siblings. So while an earlier sibling still has to end, keep the
    // stored failure as the reason. That failure also applies to all siblings that this one restarts.
    if (std::ranges::none_of(concerned, [&](ActorId id) { return id < child && plan_.Ends(id); })) {
      at_fault_ = ended->label();
      failure_ = failure;
    }
    std::erase_if(concerned, [&](ActorId id) { return id == child || (!all && id < child); });
    plan_.Failed(child, concerned);
  }
  if (waits) {
    plan_.EndedAndWaits(child);
  } else {
    plan_.Ready(child);
  }
  Continue();
}

bool Siblings::SpendRestart(LocalCell& child, const absl::Status& failure) {
  if (budget_.Spend(parent_.turn_executor().Now())) return true;
  const RestartLimit& limit = parent_.options().children_limit;
  absl::Status reason(failure.code(),
                      absl::StrCat(failure.message(), " (more than ", limit.max_restarts,
                                   " restarts of siblings within ", absl::FormatDuration(limit.within), ")"));
  child.Post([&child, reason] { child.rare().sibling().GiveUp(reason); });
  return false;
}

void Siblings::OnReady(ActorId child, bool runs) {
  if (!parent_.running()) return;
  if (runs) {
    plan_.Runs(child);
  } else {
    plan_.Ready(child);
  }
  Continue();
}

void Siblings::Continue() {
  const SiblingRestart::Step step = plan_.Next();
  if (step.action == SiblingRestart::Action::kNothing) return;
  LocalCell* child = parent_.rare().children().Find(step.child);
  if (step.action == SiblingRestart::Action::kEnd) {
    child->Post(
        [child, at_fault = at_fault_, failure = failure_] { child->rare().sibling().EndWith(at_fault, failure); });
  } else {
    child->Post([child] { child->rare().sibling().Begin(); });
  }
}

bool Sibling::RestartsWithOthers(const LocalCell& cell) {
  return cell.parent() != nullptr && cell.parent()->options().children != Strategy::kOneForOne;
}

void Sibling::TellEnd() {
  LocalCell* parent = cell_.parent();
  if (!std::exchange(told_end_, true)) {
    parent->Post([parent, id = cell_.id(), waits = static_cast<bool>(cell_.flags().backing_off),
                  failure = std::exchange(for_another_, false) ? absl::OkStatus() : cell_.end_reason()] {
      parent->rare().siblings().OnEnded(id, failure, waits);
    });
  } else if (!cell_.flags().backing_off) {
    parent->Post([parent, id = cell_.id()] { parent->rare().siblings().OnReady(id, /*runs=*/false); });
  }
}

void Sibling::EndWith(const std::string& sibling, const absl::Status& failure) {
  // A child that does not run is ending already, and tells its parent of that.
  if (!cell_.running()) return;
  absl::Status reason(failure.code(), absl::StrCat("restarted with sibling ", sibling, ": ", failure.message()));
  cell_.KeepLastFailure(reason);
  for_another_ = true;
  cell_.BeginRestart(std::move(reason), /*backoff=*/absl::ZeroDuration());
}

void Sibling::Begin() {
  cell_.CreateIncarnation(/*after=*/cell_.incarnation());
  if (!cell_.running()) return;
  LocalCell* parent = cell_.parent();
  parent->Post([parent, id = cell_.id()] { parent->rare().siblings().OnReady(id, /*runs=*/true); });
}

void Sibling::GiveUp(absl::Status reason) {
  cell_.flags().escalates = true;
  cell_.BeginStop(std::move(reason));
}

}  // namespace troupe::internal
