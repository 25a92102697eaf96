#include "tests/sim/harness/actor_cluster.h"

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {

actor::v1::Call CallTo(const std::string& actor, const google::protobuf::Message& message) {
  actor::v1::Call call;
  call.set_actor(actor);
  call.set_message(message.GetTypeName());
  call.set_protobuf(message.SerializeAsString());
  return call;
}

actor::v1::CallId CallIdOf(uint64_t client, uint64_t sequence, uint64_t first_unacked) {
  actor::v1::CallId id;
  id.set_client(absl::StrCat(absl::Hex(client, absl::kZeroPad16)));
  id.set_sequence(sequence);
  id.set_first_unacked(first_unacked);
  return id;
}

void ActorCluster::After(Duration delay, std::function<void()> action) {
  simulator().At(Now() + delay, /*node=*/0, Simulator::Kind::kEvent, std::move(action));
}

bool ActorCluster::Eventually(const std::function<bool()>& condition, Duration limit) {
  const Instant deadline = Now() + limit;
  while (!condition()) {
    if (Now() > deadline) return false;
    RunFor(absl::Milliseconds(100));
  }
  return true;
}

bool ActorCluster::StartThree() {
  for (const char* name : {"n1", "n2", "n3"}) Start(name);
  return Eventually([this] { return ready("n1") && ready("n2") && ready("n3") && NodesMayFail("n1") == 1; });
}

std::vector<std::string> ActorCluster::ReadyNodes() {
  std::vector<std::string> names;
  for (const auto& [name, disk] : disks_by_node()) {
    if (ready(name)) names.push_back(name);
  }
  return names;
}

void ActorCluster::ShiftWallClocks(Duration shift) {
  for (const auto& [name, disk] : disks_by_node()) {
    if (up(name)) SetWallTime(name, node(name)->system().executor().WallTime() + shift);
  }
}

void ActorCluster::BeginAsk(const std::string& via, actor::v1::Call call, Duration timeout,
                            Done<actor::v1::Reply> done) {
  node(via)->app_host().router().Ask(std::move(call), timeout, std::move(done));
}

void ActorCluster::BeginTell(const std::string& via, actor::v1::Call call, Duration timeout,
                             Done<actor::v1::Reply> done) {
  node(via)->app_host().router().Tell(
      std::move(call), timeout, [done = std::move(done)](const absl::StatusOr<actor::v1::Accepted>& accepted) mutable {
        done(accepted.ok() ? durable::CallResult(actor::v1::Reply()) : accepted.status());
      });
}

durable::CallResult ActorCluster::Route(durable::pb::OwnerCall call, Duration timeout) {
  Pending<actor::v1::Reply> reply;
  AnyNode().virtual_actors().router().Route(std::move(call), timeout, Into(reply));
  return Await(reply);
}

absl::Status ActorCluster::ResolveDeadLetter(durable::pb::OwnerCall::Kind kind, const std::string& actor,
                                             uint64_t number) {
  durable::pb::OwnerCall call;
  call.set_kind(kind);
  call.mutable_call()->set_actor(actor);
  call.set_number(number);
  return Route(std::move(call)).status();
}

ShardId ActorCluster::ShardOf(const std::string& actor) { return AnyNode().virtual_actors().router().ShardOf(actor); }

std::string ActorCluster::OwnerOf(const std::string& actor) {
  for (const std::string& name : ReadyNodes()) {
    if (node(name)->virtual_actors().router().OwnerOf(actor) == name) return name;
  }
  return "";
}

absl::StatusOr<durable::StoredHead> ActorCluster::HeadOf(const std::string& actor) {
  const Instant deadline = Now() + kTimeout;
  TroupeNode& via = AnyNode();
  return Await(via.virtual_actors().runner().Start(durable::ReadHead(via.kv().router(), actor, deadline), deadline));
}

absl::StatusOr<std::vector<durable::pb::QueuedMessage>> ActorCluster::DeadLettersOf(const std::string& actor) {
  const Instant deadline = Now() + kTimeout;
  TroupeNode& via = AnyNode();
  const std::string prefix = durable::ActorKeys(actor).DeadLetterPrefix();
  return Await(via.virtual_actors().runner().Start(
      durable::ReadQueue(via.kv().router(), prefix, /*from=*/0, kMaxDeadLetters, deadline), deadline));
}

absl::StatusOr<std::vector<std::string>> ActorCluster::Keys(SystemKind kind) {
  std::vector<std::string> keys;
  for (const ShardId shard : shard_map().shards()) {
    ScanShard scan{.request = {.max_entries = 1 << 16, .max_bytes = 2 << 20, .keys_only = true, .kind = kind}};
    for (bool more = true; more;) {
      const absl::StatusOr<ScanResult> rows = Await(AnyNode().kv().router().Scan(shard, scan, kTimeout));
      if (!rows.ok()) return rows.status();
      for (const KeyRecord& row : rows->entries) keys.push_back(row.key);
      more = rows->more;
      if (more) scan.request.after = keys.back();
    }
  }
  return keys;
}

}  // namespace troupe::sim
