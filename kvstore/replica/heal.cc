// How a replica whose state is damaged or lost gets that of another node. Its log is whole, so it still knows what it
// has promised; until the state is there it takes no part in the shard.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/replica.h"

namespace troupe {

bool Replica::Condemn(const absl::Status& error, Context& context) {
  if (!absl::IsDataLoss(error)) return false;
  host_.state_failed(error);
  // Nobody else has the data. What is not damaged can still be read.
  if (!raft_.has_value() || !OthersHave(raft_->configuration(), raft_->options().id)) return false;
  *host_.condemned = state_.value();
  context.Fail(error);
  return true;
}

// A leader tells no follower of a commit beyond what this has acknowledged in the same term. If the log ends before
// that, the disk has lost what it had synced, maybe in a power failure, which the log's mark does not always show.
bool Replica::HasForgotten(const raft::Message& message) {
  const raft::LogIndex last = raft_->log().last_index();
  if (message.kind != raft::MessageKind::kHeartbeat || message.term < raft_->term()) return false;
  // Whoever has acknowledged anything in a term has had that term on its disk.
  const bool knows = message.term == raft_->term() ? message.commit <= last : message.commit == raft::LogIndex();
  if (knows) return false;
  (void)host_.disk.logs.GiveUp();
  host_.disk.exit(
      LogDamaged(absl::DataLossError(absl::StrCat("the log of ", ShardName(shard_), " ends with entry ", last.value(),
                                                  ", but had entry ", message.commit.value(), " on the disk"))));
  return true;
}

absl::Status Replica::DamagedHere() const {
  return absl::UnavailableError(
      absl::StrCat("the copy of ", ShardName(shard_), " here is damaged and is being replaced; nothing was done"));
}

void Replica::RefuseWhileDamaged() {
  const absl::Status why = DamagedHere();
  for (WaitingWrite& waiting : std::exchange(writes_, {})) waiting.reply(why);
  write_bytes_ = 0;
  Reads reads = std::exchange(reads_, {});
  for (auto& [key, reply] : reads.keys) reply(why);
  for (auto& [scan, reply] : reads.scans) reply(why);
  scans_ -= reads.scans.size();
}

// Called at each tick, so one node after the other is asked until one has given its state.
void Replica::AskForState(Context& context) {
  RefuseWhileDamaged();
  if (fetching_) return;
  std::vector<raft::ReplicaId> others = MembersOf(damaged_->raft).voters;
  std::erase(others, damaged_->copy.replica);
  if (others.empty()) {
    host_.state_failed(damaged_->damage);
    return context.Fail(damaged_->damage);
  }
  if (asked_for_state_ == 0) host_.healed(shard_, absl::StrCat("is fetched anew, since ", damaged_->damage.message()));
  fetching_ = true;
  const uint32_t node = NodeOf(others[asked_for_state_++ % others.size()]);
  context.Then(host_.fetch({shard_, node, slots_}), [this, context](absl::StatusOr<FetchedState> fetched) mutable {
    fetching_ = false;
    if (fetched.ok()) TakeInstead(*std::move(fetched), context);
  });
}

void Replica::TakeInstead(FetchedState fetched, Context& context) {
  const raft::LogPoint& at = fetched.applied.point;
  raft::Restored& log = damaged_->raft;
  // That copy is further behind than this log begins. Another one is not, or will not be for long.
  if (at.index < log.start.index) return DropState(fetched.state, context);
  const size_t covered = at.index - log.start.index;
  const bool has_entry = covered > 0 && covered <= log.entries.size() && log.entries[covered - 1]->term == at.term;
  if (covered == 0 || has_entry) {
    log.entries.erase(log.entries.begin(), log.entries.begin() + static_cast<std::ptrdiff_t>(covered));
  } else {
    log.entries.clear();  // they are older than the state, or contradict what was committed (Raft 7)
  }
  log.start = at;
  log.applied = at.index;
  log.hard_state.commit = std::max(log.hard_state.commit, at.index);
  if (at.term > log.hard_state.term) log.hard_state = {at.term, raft::kNobody, log.hard_state.commit};
  const StateId damaged = std::exchange(damaged_->copy.state, fetched.state);
  damaged_->copy.start = at;
  damaged_->applied = std::move(fetched.applied);
  damaged_->answers = std::move(fetched.answers);
  damaged_->next_expiry = fetched.next_expiry;
  LogWrite write{
      .shard = shard_, .begin = damaged_->copy, .hard_state = log.hard_state, .append = log.entries, .sync = true};
  fetching_ = true;  // nothing more is asked for
  auto [durable, reply] = MakeFuture<void>();
  host_.disk.writer.Write(std::move(write), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  context.Then(std::move(durable), [this, context, damaged](absl::Status written) mutable {
    if (!written.ok()) return;  // the disk has failed, and the process ends
    fetching_ = false;
    *host_.condemned = 0;
    DropState(damaged, context);
    host_.healed(shard_, "is whole again");
    Begin(*std::exchange(damaged_, std::nullopt), context);
  });
}

}  // namespace troupe
