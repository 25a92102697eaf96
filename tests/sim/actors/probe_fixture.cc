#include "tests/sim/actors/probe_fixture.h"

#include <glog/logging.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "durable/actors/owner/expiry_sweeper.h"
#include "kvstore/service/system_rows.h"

namespace troupe::sim {
namespace {

template <typename M>
M FromText(const std::string& text) {
  M message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

std::string EntriesOf(const std::string& bytes) {
  test::probe::Log log;
  return log.ParseFromString(bytes) ? absl::StrJoin(log.entries(), ",") : "not a log";
}

}  // namespace

actor::v1::Call ActCall(const std::string& actor, const std::string& act) {
  return CallTo(actor, FromText<test::probe::Act>(act));
}

actor::v1::Call RelayCall(const std::string& actor, const std::string& relay) {
  return CallTo(actor, FromText<test::probe::Relay>(relay));
}

actor::v1::Call WithId(actor::v1::Call call, uint64_t sequence, uint64_t first_unacked) {
  *call.mutable_request_id() = CallIdOf(/*client=*/1, sequence, first_unacked);
  return call;
}

actor::v1::Call WithKey(actor::v1::Call call, const std::string& key) {
  call.set_idempotency_key(key);
  return call;
}

std::string Repeated(const std::string& text, size_t count) {
  return absl::StrJoin(std::vector<std::string>(count, text), " ");
}

ProbeFixture::ProbeFixture() {
  cluster_.shards = 4;
  cluster_.max_log_bytes = 8 << 20;
  cluster_.app_of = [this](const std::string& node) -> const App* {
    if (!hosts_.contains(node)) return nullptr;
    App& app = apps_[node] = test::probe::ProbeApp(&world_, node);
    extend_app_(app);
    return &app;
  };
}

void ProbeFixture::Start() {
  ASSERT_TRUE(cluster_.StartThree());
  // Leadership spreads from the first node, and names by gossip.
  cluster_.RunFor(absl::Seconds(15));
}

void ProbeFixture::RestartAll(Duration outage) {
  const absl::Time restart = cluster_.AnyNode().system().executor().WallTime() + outage;
  for (const char* node : {"n1", "n2", "n3"}) cluster_.Kill(node);
  for (const char* node : {"n1", "n2", "n3"}) {
    cluster_.Start(node);
    cluster_.SetWallTime(node, restart);
  }
  ASSERT_TRUE(cluster_.StartThree());
}

std::string ProbeFixture::Ask(const actor::v1::Call& call) {
  Pending<actor::v1::Reply> reply;
  cluster_.BeginAsk(Via(), call, ActorCluster::kTimeout, ActorCluster::Into(reply));
  return Describe(cluster_.Await(reply));
}

std::string ProbeFixture::Tell(const actor::v1::Call& call) {
  Pending<actor::v1::Reply> reply;
  cluster_.BeginTell(Via(), call, ActorCluster::kTimeout, ActorCluster::Into(reply));
  const durable::CallResult result = cluster_.Await(reply);
  return result.ok() ? "accepted" : Describe(result);
}

std::string ProbeFixture::Describe(const durable::CallResult& result) {
  if (result.ok()) return EntriesOf(result->protobuf());
  last_error_ = result.status();
  const std::optional<CallError> error = CallErrorOf(last_error_);
  if (!error.has_value()) return last_error_.ToString();
  return CallError::Reason_Name(error->reason()) + " " + CallError::Delivery_Name(error->delivery());
}

durable::pb::ActorHead ProbeFixture::Head(const std::string& actor) {
  const absl::StatusOr<durable::StoredHead> stored = cluster_.HeadOf(actor);
  EXPECT_TRUE(stored.ok()) << stored.status();
  return stored.ok() ? stored->head : durable::pb::ActorHead();
}

std::string ProbeFixture::Stored(const std::string& actor) { return EntriesOf(Head(actor).state().protobuf()); }

std::string ProbeFixture::AwaitStored(const std::string& actor, const std::string& entries) {
  cluster_.Eventually([&] { return Stored(actor) == entries; }, absl::Minutes(1));
  return Stored(actor);
}

size_t ProbeFixture::CountRows(const std::string& prefix) {
  const absl::StatusOr<std::vector<std::string>> keys = cluster_.Keys(SystemKind::kActor);
  CHECK(keys.ok()) << keys.status();
  return std::ranges::count_if(*keys, [&](const std::string& key) { return key.starts_with(prefix); });
}

void ProbeFixture::EditRow(const std::string& key, const std::function<void(std::string&)>& edit) {
  SystemRows rows(cluster_.AnyNode().kv().router());
  const auto row = cluster_.Await(rows.Read(SystemKind::kActor, key, ActorCluster::kTimeout));
  ASSERT_TRUE(row.ok() && row->has_value()) << key;
  std::string value = (*row)->value;
  edit(value);
  const auto written = cluster_.Await(rows.Write(SystemKind::kActor, {{key, value}}, ActorCluster::kTimeout));
  ASSERT_TRUE(written.value_or(false)) << written.status();
}

void ProbeFixture::StampAsRestored(const std::string& key) {
  EditRow(key, [](std::string& value) {
    durable::pb::ExpiringRow row;
    ASSERT_TRUE(row.ParseFromString(value));
    row.mutable_written()->set_shard_ms(uint64_t{1} << 40);
    value = row.SerializeAsString();
  });
}

void ProbeFixture::SweepAfter(Duration shift) {
  cluster_.ShiftWallClocks(shift);
  cluster_.RunFor(durable::ExpirySweeper::kInterval + absl::Seconds(10));
}

std::string ProbeFixture::FindActor(const std::string& type, const std::function<bool(const std::string&)>& fits) {
  for (int id = 0; id < 1000; ++id) {
    if (std::string actor = absl::StrCat(type, ":", id); fits(actor)) return actor;
  }
  ADD_FAILURE() << "no actor fits";
  return type + ":none";
}

size_t ProbeFixture::Runs(const std::string& append) const { return std::ranges::count(world_.runs, append); }

bool ProbeFixture::LastErrorSays(const std::string& text) const {
  return absl::StrContains(last_error_.message(), text);
}

}  // namespace troupe::sim
