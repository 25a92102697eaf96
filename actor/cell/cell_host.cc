#include "actor/cell/cell_host.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "actor/base/type_name.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"

namespace troupe {
namespace {

struct LiveHosts {
  Mutex mutex;
  std::set<const CellHost*> all TROUPE_GUARDED_BY(mutex);
};

// Never destroyed, because a static system may end after it.
LiveHosts& Hosts() {
  static LiveHosts& hosts = *new LiveHosts;
  return hosts;
}

}  // namespace

CellHost::CellHost(ActorSystem& system, Executor& executor)
    : system_(system), executor_(executor), random_(executor.Seed()) {
  LiveHosts& hosts = Hosts();
  MutexLock lock(hosts.mutex);
  hosts.all.insert(this);
}

CellHost::~CellHost() {
  LiveHosts& hosts = Hosts();
  MutexLock lock(hosts.mutex);
  hosts.all.erase(this);
}

bool CellHost::Exists(const CellHost* host) {
  LiveHosts& hosts = Hosts();
  MutexLock lock(hosts.mutex);
  return hosts.all.contains(host);
}

absl::Status CellHost::FindPlace(Dispatch& dispatch) {
  if (dispatch.where() == Dispatch::Where::kShared) return absl::OkStatus();
  absl::StatusOr<Executor*> place = executor_.Place(dispatch);
  if (!place.ok()) return place.status();
  dispatch.set_place(*place);
  return absl::OkStatus();
}

void CellHost::Begin(const std::shared_ptr<LocalCell>& cell, LocalCell* parent, absl::Status placed) {
  cell->HoldItself(cell);
  // A child may still be spawned while the system stops: its parent waits for it.
  if (!cells_.Insert(*cell, stopping_)) return cell->Abandon();
  if (parent != nullptr) parent->rare().children().Adopt(cell);
  if (!placed.ok()) return cell->Refuse(std::move(placed));
  cell->Start();
}

void CellHost::Forget(LocalCell& cell) {
  cells_.Erase(cell);
  // A thread that sets stopping_ after this check finds the cell gone.
  if (!stopping_) return;
  std::vector<absl::AnyInvocable<void()>> callbacks;
  {
    MutexLock lock(mutex_);
    if (alive() > 0) return;
    emptied_.NotifyAll();
    callbacks.swap(on_empty_);
  }
  for (absl::AnyInvocable<void()>& callback : callbacks) empty_guard_.Run(callback);
}

std::vector<std::shared_ptr<LocalCell>> CellHost::AllCells() const {
  std::vector<std::shared_ptr<LocalCell>> cells = cells_.All();
  std::sort(cells.begin(), cells.end(), [](const auto& a, const auto& b) { return a->id() < b->id(); });
  return cells;
}

bool CellHost::AwaitEmpty(Duration timeout) {
  MutexLock lock(mutex_);
  // The clocks of the standard library cannot add an infinite time.
  const Duration wait = std::min(timeout, absl::Hours(24 * 365));
  return emptied_.WaitFor(mutex_, absl::ToChronoNanoseconds(wait), [this] { return alive() == 0; });
}

void CellHost::OnEmpty(absl::AnyInvocable<void()> callback) {
  {
    MutexLock lock(mutex_);
    // The actor that ends last calls the callback, since it takes the lock after this thread.
    if (alive() > 0) return on_empty_.push_back(std::move(callback));
  }
  empty_guard_.Run(callback);
}

uint64_t CellHost::AbandonAll() {
  stopping_ = true;
  names_->Clear();
  // The hook may refer to objects that were destroyed before the system.
  on_dead_letter_ = nullptr;
  on_failure_ = nullptr;
  const uint64_t before = dead_letters();
  for (const std::shared_ptr<LocalCell>& cell : AllCells()) {
    cells_.Erase(*cell);
    cell->Abandon();
  }
  return dead_letters() - before;
}

bool CellHost::MayLog(LogLimit::Line line, std::function<std::string()> end_interval) {
  using Line = LogLimit::Line;
  if (line == Line::kShowAndBeginInterval) {
    executor_.RunAt(executor_.Now() + LogLimit::Interval(), [end_interval = std::move(end_interval)] {
      const std::string hidden = end_interval();
      if (!hidden.empty()) LOG(WARNING) << hidden;
    });
  }
  return line != Line::kHide;
}

bool CellHost::MayLogFailure() {
  return MayLog(failure_log_.Next(), [this] {
    const uint64_t hidden = failure_log_.EndInterval();
    return hidden == 0 ? "" : absl::StrCat("failures of actors: ", hidden, " more lines were not shown");
  });
}

void CellHost::TellOfFailure(const Cell& actor, const char* consequence, const absl::Status& reason) {
  const bool shown = MayLogFailure();
  if (!shown && !on_failure_) return;
  const ActorFailure failure{actor.label(), consequence, reason};
  if (shown) LOG(WARNING) << failure.actor << " " << consequence << ": " << reason.message();
  if (on_failure_) failure_guard_.Run([&] { on_failure_(failure); });
}

Duration CellHost::RestartDelay(const RestartBackoff& backoff, int failures_in_a_row) {
  MutexLock lock(mutex_);
  return BackoffAfter(backoff, failures_in_a_row, random_);
}

void CellHost::CountDeadLetter(DeadLetterReason reason, const Cell& recipient, const Envelope& envelope) {
  const LogLimit::Line line = dead_letters_.Count(reason);
  const bool shown = MayLog(line, [this] { return dead_letters_.EndInterval(); }) && !stopping_;
  if (!shown && !on_dead_letter_) return;
  const DeadLetter letter{reason, recipient.label(), TypeName(envelope.type())};
  if (shown) {
    LOG(WARNING) << "dead letter: " << letter.message_type << " for " << letter.recipient << " ("
                 << DeadLetterReasonName(reason) << ")";
  }
  if (on_dead_letter_) dead_letter_guard_.Run([&] { on_dead_letter_(letter); });
}

void CellHost::CountFarDeadLetter(DeadLetterReason reason, const Cell& recipient, const Envelope& envelope) {
  far_.CountDeadLetter(reason);
  CountDeadLetter(reason, recipient, envelope);
}

void CellHost::Trace(const MessageTrace& trace) {
  message_guard_.Run([&] { on_message_(trace); });
}

SystemMetrics CellHost::Metrics() const {
  internal::MetricsRows rows(kinds_);
  for (const std::shared_ptr<LocalCell>& cell : cells_.All()) cell->AddMetrics(rows);
  rows.AddRow(far_);
  return std::move(rows).Finish();
}

}  // namespace troupe
