#include "durable/messaging/change_log.h"

#include <cstddef>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/cluster.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/rows/actor_rows.h"

namespace troupe {
namespace {

constexpr size_t kChangeLogMailbox = 65536;
// For each shard.
constexpr size_t kMaxLoggedChanges = 1024;
constexpr size_t kMaxWaitingPolls = 4096;

std::string ChangeLogName(const std::string& type, const std::string& node) {
  return absl::StrCat("changes/", type, "/", node);
}

}  // namespace

void ChangeLog::Expose(Cluster& cluster) { cluster.Expose<ChangeLog, internal::v1::PollChanges>(); }

void ChangeLog::Start(Cluster& cluster, durable::OwnerTable& owners, const std::string& type) {
  const auto overflowed = std::make_shared<std::atomic<bool>>(false);
  const Address<ChangeLog> log =
      cluster.system().Spawn<ChangeLog>(SpawnOptions{.mailbox_capacity = kChangeLogMailbox}, &owners, overflowed);
  owners.ObserveCommits(type, [log, overflowed](ShardId shard, const KeyWrite& head) {
    if (!log.Tell(HeadCommitted{shard, head.key})) *overflowed = true;
  });
  // Without the name, readers fall back to probing.
  cluster.Register(ChangeLogName(type, cluster.self().name), log).IgnoreError();
}

absl::StatusOr<Address<ChangeLog>> ChangeLog::Find(Cluster& cluster, const std::string& type, const std::string& node) {
  return cluster.Lookup<ChangeLog>(ChangeLogName(type, node));
}

void ChangeLog::Started(Context& context) { context.Every(kLongestPoll, ReleasePolls()); }

void ChangeLog::Handle(const internal::v1::PollChanges& poll, Reply<internal::v1::PolledChanges> reply, Context&) {
  const Address<durable::ShardOwner> owner = owners_.Find(poll.shard());
  if (!owner) return reply(absl::UnavailableError("this node does not lead the shard"));
  ShardLog& log = logs_[poll.shard()];
  // Commits under another leader were not logged.
  if (log.owner != owner.id()) {
    AnswerPolls(log, {});
    log = {.owner = owner.id(), .start = ++position_};
  }
  internal::v1::PolledChanges response;
  response.set_position(position_);
  response.set_reset(poll.after() < log.start || poll.after() > position_);
  for (auto change = log.changes.rbegin(); change != log.changes.rend(); ++change) {
    if (response.reset() || change->first <= poll.after()) break;
    response.add_names(change->second);
  }
  if (response.reset() || !response.names().empty()) return reply(std::move(response));
  if (log.polls.size() >= kMaxWaitingPolls) return reply(absl::ResourceExhaustedError("too many polls are waiting"));
  log.polls.push_back(std::move(reply));
}

void ChangeLog::Handle(const HeadCommitted& commit, Context&) {
  const auto found = logs_.find(commit.shard);
  if (found == logs_.end()) return;
  ShardLog& log = found->second;
  const std::string actor = durable::ActorOfKey(commit.key).value_or("");
  internal::v1::PolledChanges response;
  response.add_names(log.changes.emplace_back(++position_, IdOfActor(actor)).second);
  if (log.changes.size() > kMaxLoggedChanges) {
    log.start = log.changes.front().first;
    log.changes.pop_front();
  }
  AnswerPolls(log, std::move(response));
}

void ChangeLog::Handle(ReleasePolls, Context&) {
  for (auto& [shard, log] : logs_) AnswerPolls(log, {});
  std::erase_if(logs_, [this](const auto& log) { return !owners_.Find(log.first); });
  // The next polls get a reset.
  if (overflowed_->exchange(false)) logs_.clear();
}

void ChangeLog::AnswerPolls(ShardLog& log, internal::v1::PolledChanges response) const {
  response.set_position(position_);
  for (Reply<internal::v1::PolledChanges>& poll : std::exchange(log.polls, {})) poll(response);
}

}  // namespace troupe
