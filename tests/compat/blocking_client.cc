// Uses the blocking client API of release 0.1 against the empty node n1, whose address is the argument.
#include <glog/logging.h>

#include <future>
#include <string>

#include "kvstore/client/client.h"

namespace {

using troupe::KvApi;

constexpr absl::Duration kTimeout = absl::Seconds(20);

// This runs first, so that no result has been inspected when its calls are made.
void CallsCompleteInProgramOrder(troupe::Client& client) {
  for (int i = 0; i < 20; ++i) {
    (void)client.Set("order", std::to_string(i), {}, kTimeout);
    const auto present = client.Get("order", kTimeout);
    const auto deleted = client.Delete("order", {}, kTimeout);
    const auto absent = client.Get("order", kTimeout);
    CHECK(present.ok()) << present.status();
    CHECK_EQ(present->value, std::to_string(i));
    CHECK((*deleted).existed);
    CHECK(absl::IsNotFound(absent.status()));
  }
}

void ResultsActAsStatusOr(KvApi& api) {
  absl::StatusOr<KvApi::Written> written = api.Set("k", "1", {}, kTimeout);
  absl::StatusOr<KvApi::Entry> entry = api.Get("k", kTimeout);
  CHECK_EQ(entry.value().version, written.value().version);

  auto original = api.Get("k", kTimeout);
  auto copy = original;
  CHECK_EQ((*std::move(copy)).value, "1");
  CHECK_EQ(original.value().value, "1");

  api.Delete("k", {}, kTimeout).IgnoreError();
  entry = api.Get("k", kTimeout);
  CHECK(absl::IsNotFound(entry.status()));
  CHECK_EQ(api.Get("k", kTimeout).value_or(KvApi::Entry{.value = "default"}).value, "default");
}

void ConditionsApply(troupe::Client& client) {
  auto written = client.Set("c", "1", {}, kTimeout);
  written = client.Set("c", "2", KvApi::Condition::IfVersion(written->version), kTimeout);
  CHECK(written.ok()) << written.status();
  const auto rejected = client.Set("c", "3", KvApi::Condition::IfAbsent(), kTimeout);
  CHECK(absl::IsFailedPrecondition(rejected.status()));
  CHECK_EQ(troupe::KeyStateOf(rejected.status()).value().value, "2");
  CHECK(client.Delete("c", KvApi::Condition::IfValue("2"), kTimeout).value().existed);
}

void TypesKeepTheirNames(KvApi& api) {
  const KvApi::Node node = api.GetStatus(kTimeout).value().node;
  const KvApi::Member member = api.ListMembers(kTimeout).value().members.at(0);
  const KvApi::ShardMap map = api.GetShardMap(kTimeout).value();
  const KvApi::Shard& shard = map.shards.at(0);
  const KvApi::ActorInfo actor = api.ListActors({}, kTimeout).value().actors.at(0);
  for (const std::string& name : {node.name, member.name, shard.copies.at(0), actor.node}) CHECK_EQ(name, "n1");
}

// A partly migrated program may call from the client's own thread, where blocking would deadlock.
void CallbacksMayStartCalls(KvApi& api) {
  std::promise<std::string> value;
  std::future<std::string> done = value.get_future();
  api.Increment("n").Then([&](const absl::StatusOr<KvApi::Incremented>&) {
    api.Get("n").Then([value = std::move(value)](const absl::StatusOr<KvApi::Entry>& entry) mutable {
      value.set_value(entry.value().value);
    });
  });
  CHECK_EQ(done.get(), "1");
}

}  // namespace

int main(int argc, char** argv) {
  CHECK_EQ(argc, 2);
  troupe::Client client({argv[1]});
  CallsCompleteInProgramOrder(client);
  ResultsActAsStatusOr(client);
  ConditionsApply(client);
  TypesKeepTheirNames(client);
  CallbacksMayStartCalls(client);
}
