#include "actor/system/actor_system.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "actor/base/type_name.h"
#include "actor/executor/thread_executor.h"
#include "actor/executor/turn.h"

namespace troupe {

ActorSystem::ActorSystem()
    : own_executor_(std::make_unique<ThreadExecutor>(ThreadExecutorOptions{})), executor_(*own_executor_) {
  WatchForStalls();
}

ActorSystem::ActorSystem(Executor& executor) : executor_(executor) { WatchForStalls(); }

void ActorSystem::WatchForStalls() {
  executor_.OnStall([this](const internal::StalledTurn& turn) { ReportStall(turn); });
}

ActorSystem::~ActorSystem() {
  if (home_.left()) return;
  if (internal::ExitsOnExecutorThread()) {
    // The handler that has called exit() never returns, so its actor cannot end. The other actors run until the process
    // is gone, and need these objects.
    static auto& never_destroyed = *new std::vector<std::shared_ptr<void>>;
    never_destroyed.emplace_back(std::move(own_executor_));
    never_destroyed.emplace_back(std::move(own_host_));
    never_destroyed.emplace_back(std::move(types_));
    return;
  }
  if (own_executor_ != nullptr) {
    absl::Status status = Shutdown(absl::Seconds(10));
    if (!status.ok()) LOG(WARNING) << status.message();
  }
  // After Stop no turn runs, so this thread may touch the actors.
  executor_.Stop();
  const uint64_t lost = host_.AbandonAll();
  if (lost > 0) LOG(WARNING) << "dead letters: " << lost << " still waited when the system was destroyed";
}

std::vector<ActorInfo> ActorSystem::List() const {
  std::vector<ActorInfo> infos;
  for (const std::shared_ptr<LocalCell>& cell : host_.AllCells()) infos.push_back(cell->Info());
  return infos;
}

ActorSystemStats ActorSystem::stats() const {
  ActorSystemStats stats;
  stats.restarts = host_.restarts();
  stats.dead_letters = host_.dead_letters();
  stats.stalls = stalls_.load(std::memory_order_relaxed);
  stats.alive = host_.alive();
  return stats;
}

void ActorSystem::ReportStall(const internal::StalledTurn& turn) {
  const std::shared_ptr<LocalCell> cell = Find(ActorId{turn.actor});
  const Stall stall{cell == nullptr ? absl::StrCat("actor#", turn.actor) : cell->label(),
                    turn.message == nullptr ? "" : TypeName(*turn.message), turn.lasted, turn.over};
  if (!stall.over) stalls_.fetch_add(1, std::memory_order_relaxed);
  const bool shown = host_.MayLog(stall_log_.Next(), [this] {
    const uint64_t hidden = stall_log_.EndInterval();
    return hidden == 0 ? "" : absl::StrCat("stalls: ", hidden, " more lines were not shown");
  });
  if (shown) {
    LOG(WARNING) << stall.actor
                 << (stall.over ? " held a worker thread for " : " has been holding a worker thread for ")
                 << absl::FormatDuration(absl::Trunc(stall.lasted, absl::Milliseconds(1))) << " with "
                 << (stall.message_type.empty() ? "a hook or continuation" : stall.message_type);
  }
  if (on_stall_) stall_guard_.Run([&] { on_stall_(stall); });
}

void ActorSystem::BeginShutdown() {
  host_.BeginStopping();
  for (const std::shared_ptr<LocalCell>& cell : host_.AllCells()) {
    if (cell->top_level()) cell->Stop();
  }
}

absl::Status ActorSystem::Shutdown(Duration timeout) {
  CHECK(!InActorTurn()) << "a system does not end while an actor of it waits for that";
  if (home_.left()) return internal::ForkedError("the actor system");
  internal::CheckMayWait();
  BeginShutdown();
  if (host_.AwaitEmpty(timeout) || terminated()) return absl::OkStatus();
  return absl::DeadlineExceededError(absl::StrCat(WhoIsLeft(), " within ", absl::FormatDuration(timeout)));
}

std::string ActorSystem::WhoIsLeft() const {
  const std::vector<std::shared_ptr<LocalCell>> left = host_.AllCells();
  if (left.empty()) return "all actors have terminated";
  return absl::StrCat(left.size(), " actors did not terminate, among them ", left.front()->label(), ",");
}

}  // namespace troupe
