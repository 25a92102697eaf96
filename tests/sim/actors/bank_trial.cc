#include "tests/sim/actors/bank_trial.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/sim/actors/bank_clients.h"
#include "tests/sim/actors/ledger.h"

namespace troupe::sim {
namespace {

constexpr Duration kLength = absl::Seconds(8);
constexpr Duration kLongestStall = absl::Seconds(20);
constexpr Duration kRecovery = absl::Minutes(2);
constexpr std::array kClockErrors = {absl::Seconds(2), absl::Hours(1), absl::Hours(10 * 24)};
// Wall clocks begin in 1970, and have to be able to go back.
constexpr absl::Time kOpening = absl::FromUnixSeconds(1'700'000'000);

// While `stalls` is set, a write to the log that begins takes many seconds.
class StallingDisk final : public SimDisk {
 public:
  StallingDisk(std::unique_ptr<SimDisk> disk, const bool& stalls) : disk_(std::move(disk)), stalls_(stalls) {}

  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    return disk_->Open(executor, random, std::move(exit),
                       [this, usual = std::move(slowest)] { return stalls_ ? kLongestStall : usual(); });
  }
  void Found(ShardId shards) override { disk_->Found(shards); }
  void Fail(Random& random) override { disk_->Fail(random); }
  void Crash(Random& random) override { disk_->Crash(random); }
  void Wipe() override { disk_->Wipe(); }
  const MemoryDisk* content() const override { return disk_->content(); }

 private:
  const std::unique_ptr<SimDisk> disk_;
  const bool& stalls_;
};

bool HasMoves(uint64_t seed) { return seed % 2 == 1; }
bool StallsDisks(uint64_t seed) { return seed % 12 == 6; }
bool HasPartialHosting(uint64_t seed) { return seed % 3 == 2; }

Plan DrawFaults(uint64_t seed, Random& random) {
  // Commits time out and are applied later, while their leader stays. Only the fence keeps them apart from new ones.
  if (StallsDisks(seed)) return {{absl::Milliseconds(500), "n1", "stall-disks"}, {kLength, "n1", "heal"}};
  const int nodes = HasMoves(seed) ? 4 : 3;
  const auto any_node = [&] { return absl::StrCat("n", 1 + random.Below(nodes)); };
  const auto up_to = [&](Duration limit) { return limit * random.Below(1000) / 1000; };
  Plan plan = DrawPlan(random.Split("plan"),
                       {.nodes = nodes, .requests = 0, .length = kLength, .crashes = 3, .cuts = 1, .freezes = 2});
  std::erase_if(plan, [](const PlanLine& line) { return line.at > kLength; });
  for (PlanLine& line : plan) {
    if (line.node == "n4" && line.at == absl::ZeroDuration()) line.at = up_to(kLength / 2);
  }
  if (HasMoves(seed)) plan.push_back({kLength / 2 + up_to(kLength / 3), any_node(), "decommission"});
  if (seed % 4 == 0) {
    const Duration at = up_to(kLength);
    for (const char* node : {"n1", "n2", "n3"}) {
      plan.push_back({at, node, "kill"});
      plan.push_back({at + up_to(absl::Seconds(1)), node, "start"});
    }
  }
  for (uint64_t i = random.Below(3); i > 0; --i) plan.push_back({up_to(kLength), any_node(), "jump-clock"});
  for (int i = 0; i < 4; ++i) plan.push_back({up_to(kLength), any_node(), "reset", {any_node()}});
  // The shards go on, while calls, deliveries and turns between two nodes stall.
  const Duration at = up_to(kLength);
  plan.push_back({at, any_node(), "cut-actors", {any_node()}});
  plan.push_back({at + up_to(absl::Seconds(3)), "n1", "heal"});
  std::ranges::stable_sort(plan, {}, &PlanLine::at);
  return plan;
}

uint32_t TransferOf(const actor::v1::Call& call) {
  test::ledger::Transfer transfer;
  if (test::ledger::Credit credit; call.message() == credit.GetTypeName()) {
    CHECK(credit.ParseFromString(call.protobuf()));
    return credit.id();
  }
  if (call.message() == transfer.GetTypeName()) CHECK(transfer.ParseFromString(call.protobuf()));
  return transfer.id();
}

}  // namespace

BankTrial::BankTrial(uint64_t seed)
    : seed_(seed),
      accounts_({"account:a", "account:b", "account:c", "account:d", "account:{e}"}),
      app_(test::ledger::LedgerApp({.idle_timeout = seed % 5 == 1 ? absl::Milliseconds(200) : absl::Minutes(2)},
                                   &credits_fail_)),
      cluster_(seed),
      random_(cluster_.simulator().StreamFor("bank")) {
  cluster_.shards = 3;
  cluster_.max_log_bytes = 64 << 10;
  cluster_.joins_any_node = true;
  cluster_.slow_disks = true;
  cluster_.app_of = [this](const std::string& node) {
    return !HasPartialHosting(seed_) || node == "n2" || node == "n3" ? &app_ : nullptr;
  };
  if (seed % 5 == 3) cluster_.budget.active_actor_bytes = 2 << 10;
  cluster_.make_disk = [this] {
    auto disk = seed_ % 8 == 0 ? NewMemoryDiskWithVolatileState() : NewMemoryDisk();
    return std::make_unique<StallingDisk>(std::move(disk), disks_stall_);
  };
  for (const char* verb : {"start", "decommission", "jump-clock", "stall-disks", "reset", "cut-actors"}) {
    cluster_.verbs[verb] = [this](const PlanLine& line) { Disturb(line); };
  }
}

std::string BankTrial::Run() {
  if (!cluster_.StartThree()) return "liveness: three nodes do not become healthy";
  cluster_.ShiftWallClocks(kOpening - absl::UnixEpoch());
  BankClients clients(cluster_, {.accounts = accounts_, .reply_padding = seed_ % 7 == 0 ? 4000U : 0U}, history_);
  // Long enough for the first of them to become dead letters.
  history_.credits_failed = credits_fail_ = seed_ % 7 == 3;
  cluster_.After(kLength + absl::Seconds(4), [this] { credits_fail_ = false; });
  clients.Start(cluster_.Now() + kLength);
  if (!StallsDisks(seed_)) cluster_.SplitAtRandom(kLength * 3 / 4);
  cluster_.Run(DrawFaults(seed_, random_));
  splits_under_load_ = cluster_.splits();
  cluster_.Heal();
  const auto finished = [&] {
    for (const auto& [node, disk] : cluster_.disks_by_node()) StartUnlessRemoved(node);
    return clients.finished();
  };
  if (!cluster_.Eventually(finished)) return "liveness: a client hangs";
  if (std::string wrong = cluster_.FinishSplits(); !wrong.empty()) return wrong;
  if (const std::string stuck = Drain(); !stuck.empty()) return "liveness: " + stuck;
  return CheckBank(history_);
}

void BankTrial::Disturb(const PlanLine& line) {
  if (line.verb == "start") return StartUnlessRemoved(line.node);
  if (line.verb == "stall-disks") {
    disks_stall_ = true;
    return cluster_.After(absl::Milliseconds(200), [this] { disks_stall_ = false; });
  }
  if (line.verb == "jump-clock") {
    history_.clocks_jumped = true;
    const Duration error = kClockErrors[random_.Below(kClockErrors.size())] * (random_.PerMille(500) ? 1 : -1);
    return cluster_.SetWallTime(line.node, TrueTime() + error);
  }
  if (line.verb == "decommission") {
    if (cluster_.ReadyNodes().empty()) return;
    cluster::v1::DecommissionNodeRequest request;
    request.set_name(line.node);
    return cluster_.AnyNode().placement_service().DecommissionNode(request, kLength, [](const auto&) {});
  }
  const std::string from = line.node + ":7101";
  const std::string to = line.arguments[0] + ":7101";
  if (line.verb == "reset") return cluster_.network().BreakConnections(from, to);
  cluster_.network().CutLane(from, to, Lane::kActors);
}

absl::Time BankTrial::TrueTime() { return kOpening + (cluster_.Now() - Instant()); }

void BankTrial::StartUnlessRemoved(const std::string& node) {
  if (cluster_.up(node) || cluster_.left(node) || absl::StrContains(cluster_.refused(node), "decommissioned")) return;
  cluster_.Start(node);
  cluster_.SetWallTime(node, TrueTime());
}

// No account gets a call here, so a lost wake-up shows.
std::string BankTrial::Drain() {
  std::string wrong;
  std::vector<uint64_t> before;
  cluster_.Eventually(
      [&] {
        for (const auto& [node, disk] : cluster_.disks_by_node()) {
          StartUnlessRemoved(node);
          // Reminders that were set by a fast clock become due, too.
          if (history_.clocks_jumped) cluster_.SetWallTime(node, TrueTime() + kClockErrors.back());
        }
        std::vector<uint64_t> versions;
        wrong = FindUnfinishedWork(versions);
        // The heads are read one by one, so a message could move from a later to an earlier one unseen.
        if (wrong.empty() && versions != before) wrong = "the accounts do not stop committing";
        before = std::move(versions);
        return wrong.empty();
      },
      kRecovery);
  return wrong;
}

std::string BankTrial::FindUnfinishedWork(std::vector<uint64_t>& versions) {
  for (const std::string& account : accounts_) {
    if (cluster_.ReadyNodes().empty()) return "no node is ready";
    const absl::StatusOr<durable::StoredHead> stored = cluster_.HeadOf(account);
    if (!stored.ok()) return absl::StrCat(account, ": ", stored.status().ToString());
    durable::pb::ActorHead head = stored->head;
    CHECK(history_.journals[account].ParseFromString(head.state().protobuf()));
    if (head.dead_letters() > 0) ReplayDeadLetters(account);
    if (head.inbox().size() + head.outbox().size() + head.dead_letters() > 0 || !head.reminders().empty()) {
      head.clear_state();
      head.clear_receipts();
      return absl::StrCat(account, " has work left: ", head.ShortDebugString());
    }
    versions.push_back(stored->version);
  }
  const absl::StatusOr<std::vector<std::string>> keys = cluster_.Keys(SystemKind::kActor);
  if (!keys.ok()) return keys.status().ToString();
  const auto queued =
      std::ranges::find_if(*keys, [](const std::string& key) { return key[0] == 'q' || key[0] == 'x'; });
  return queued == keys->end() ? "" : "no head counts the row " + *queued;
}

void BankTrial::ReplayDeadLetters(const std::string& account) {
  const auto letters = cluster_.DeadLettersOf(account);
  if (!letters.ok()) return;
  for (const durable::pb::QueuedMessage& letter : *letters) {
    history_.replayed.insert(TransferOf(letter.call()));
    // A letter that is still there is tried again in the next round.
    cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, account, letter.sequence()).IgnoreError();
  }
}

void BankTrial::AddTo(BankCoverage& coverage) {
  for (const BankCall& call : history_.calls) {
    if (!call.transfer.has_value()) continue;
    const bool acknowledged = call.acknowledged != Instant::Never();
    coverage.acknowledged += acknowledged;
    coverage.rejected += call.rejected;
    coverage.undelivered += call.maybe_delivered == 0;
    coverage.unknown += !acknowledged && !call.rejected && call.maybe_delivered > 0;
    coverage.repeated_replies += call.statements.size() > 1;
    coverage.reminders += acknowledged && call.transfer->route() == test::ledger::Transfer::REMINDER;
  }
  coverage.splits += splits_under_load_;
  coverage.replayed += history_.replayed.size();
  for (const auto& [node, disk] : cluster_.disks_by_node()) coverage.decommissioned += cluster_.left(node);
}

}  // namespace troupe::sim
