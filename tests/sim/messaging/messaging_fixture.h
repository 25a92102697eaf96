// Three simulated nodes with durable topics and state pools.
#ifndef TROUPE_TESTS_SIM_MESSAGING_MESSAGING_FIXTURE_H_
#define TROUPE_TESTS_SIM_MESSAGING_MESSAGING_FIXTURE_H_

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim::durable_messaging {

namespace api = messaging::v1;

inline constexpr Duration kMessagingTimeout = absl::Seconds(30);

template <typename Message>
Message FromText(const std::string& text) {
  Message message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// A response in text format, or the name of the error's code.
template <typename Response>
std::string TextOf(const absl::StatusOr<Response>& response) {
  if (response.ok()) return response->ShortDebugString();
  EXPECT_TRUE(CallErrorOf(response.status()).has_value()) << response.status();
  return absl::StatusCodeToString(response.status().code());
}

// Such as "1=a 2=b next 3 skipped 0".
inline std::string TextOf(const absl::StatusOr<api::FetchResponse>& response) {
  if (!response.ok()) return TextOf<api::FetchResponse>(response);
  std::string text;
  for (const api::StoredMessage& message : response->messages()) {
    EXPECT_GT(message.time_ms(), 0);
    absl::StrAppend(&text, message.sequence(), "=", message.data(), " ");
  }
  return absl::StrCat(text, "next ", response->next(), " skipped ", response->skipped());
}

class MessagingFixture : public ::testing::Test {
 protected:
  template <typename Service, typename Request, typename Response>
  using Method = void (Service::*)(const Request&, Duration, Done<Response>) const;

  void SetUp() override {
    cluster_.shards = 2;
    cluster_.max_log_bytes = 1 << 20;
    StartAll();
  }

  void StartAll() { ASSERT_TRUE(cluster_.StartThree()); }

  // Requests are in text format, and go to `via_`.
  template <typename Service, typename Request, typename Response>
  Pending<Response> Begin(Method<Service, Request, Response> method, const std::string& request) {
    Pending<Response> response;
    TroupeNode& node = *cluster_.node(via_);
    const Service& service = std::get<Service&>(std::tie(node.durable_topics(), node.state_pools()));
    (service.*method)(FromText<Request>(request), kMessagingTimeout, ActorCluster::Into(response));
    return response;
  }
  template <typename Service, typename Request, typename Response>
  std::string Call(Method<Service, Request, Response> method, const std::string& request) {
    return TextOf(cluster_.Await(Begin(method, request)));
  }

  // These are about the topic "t" and the pool "p".
  std::string CreateTopic(const std::string& more = "") {
    return Call(&DurableTopics::CreateTopic, "topic: 't'" + more);
  }
  std::string Fetch(const std::string& more = "") { return Call(&DurableTopics::Fetch, "topic: 't'" + more); }
  std::string Commit(const std::string& more) { return Call(&DurableTopics::CommitCursor, "topic: 't'" + more); }
  std::string Append(const std::vector<std::string>& messages, std::string more = "") {
    for (const std::string& data : messages) absl::StrAppend(&more, " messages {data: '", data, "'}");
    return Call(&DurableTopics::Append, "topic: 't'" + more);
  }
  std::string CreatePool(const std::string& more = "") {
    return Call(&StatePools::CreateStatePool, "pool: 'p'" + more);
  }
  std::string Update(const std::string& more) { return Call(&StatePools::UpdateState, "pool: 'p'" + more); }
  std::string Json(const std::string& more = "") {
    const absl::StatusOr<api::StateValue> value = cluster_.Await(Begin(&StatePools::GetState, "pool: 'p'" + more));
    return value.ok() ? value->json() : TextOf(value);
  }

  // Counts all topics and pools, on the running nodes.
  uint64_t TurnsIn(Duration duration) {
    const auto turns = [this] {
      uint64_t sum = 0;
      for (const std::string& node : cluster_.ReadyNodes()) {
        for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All()) sum += stats->turns;
      }
      return sum;
    };
    const uint64_t before = turns();
    cluster_.RunFor(duration);
    return turns() - before;
  }

  // Repeats a long poll through `via_`, as an SDK does, until one has messages. Those go to `consumed_`.
  void Consume(const std::string& request) { Consume(via_, FromText<api::FetchRequest>(request + " wait_ms: 10000")); }
  void Consume(const std::string& node, const api::FetchRequest& request) {
    cluster_.node(node)->durable_topics().Fetch(
        request, kMessagingTimeout, [=, this, alive = std::weak_ptr(alive_)](absl::StatusOr<api::FetchResponse> got) {
          if (alive.expired()) return;
          if (got.ok() && got->messages().empty()) {
            return cluster_.After(absl::Milliseconds(1), [=, this] { Consume(node, request); });
          }
          consumed_.push_back(TextOf(got));
        });
  }
  // A node that owns neither the actor nor is `other`.
  std::string Bystander(const std::string& actor, const std::string& other = "") {
    for (const std::string& node : cluster_.ReadyNodes()) {
      if (node != other && node != cluster_.OwnerOf(actor)) return node;
    }
    return "";
  }
  std::vector<std::string> ConsumedIn(Duration duration) {
    cluster_.RunFor(duration);
    return std::exchange(consumed_, {});
  }

  size_t ActorRows() { return cluster_.Keys(SystemKind::kActor).value().size(); }
  // Edits the stored state of a topic or pool. Its owner is restarted, so that it loads the result.
  template <typename State>
  void EditState(const std::string& actor, const std::function<void(State&)>& edit) {
    durable::pb::ActorHead head = cluster_.HeadOf(actor).value().head;
    State state;
    ASSERT_TRUE(state.ParseFromString(head.state().protobuf()));
    edit(state);
    head.mutable_state()->set_protobuf(state.SerializeAsString());
    const WriteKeys write = OneWrite(
        {.key = durable::ActorKeys(actor).Head(), .value = head.SerializeAsString(), .kind = SystemKind::kActor});
    ASSERT_TRUE(cluster_.Await(cluster_.AnyNode().kv().router().Write(write, kMessagingTimeout)).ok());
    KillOwnerOf(actor);
    StartAll();
  }
  // Kills the owner, and continues through another node.
  void KillOwnerOf(const std::string& actor) {
    const std::string owner = cluster_.OwnerOf(actor);
    ASSERT_NE(owner, "");
    cluster_.Kill(owner);
    via_ = cluster_.ReadyNodes().at(0);
  }

  // Records values as "VERSION JSON". While `stalled_`, the watcher takes one more and then waits for `resume_`.
  std::shared_ptr<void> Watch(const std::string& more) {
    const auto take = [this](const api::StateValue& value, std::function<void()> next) {
      if (value.version() == 0) ++heartbeats_;
      if (value.version() != 0) watched_.push_back(absl::StrCat(value.version(), " ", value.json()));
      if (!stalled_) return next();
      resume_ = std::move(next);
    };
    const auto end = [this](const absl::Status& status) {
      watched_.push_back(absl::StatusCodeToString(status.code()));
    };
    return cluster_.node("n3")->state_pools().WatchState(FromText<api::GetStateRequest>("pool: 'p'" + more),
                                                         {take, end});
  }
  std::vector<std::string> TakeWatched() {
    cluster_.RunFor(absl::Milliseconds(500));
    return std::exchange(watched_, {});
  }

  const std::string request_id_ = " request_id {client: '0123456789abcdef' sequence: 1}";
  std::vector<std::string> watched_;
  std::vector<std::string> consumed_;
  int heartbeats_ = 0;
  bool stalled_ = false;
  ActorCluster cluster_{/*seed=*/1};
  std::function<void()> resume_;
  std::string via_ = "n1";
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires before the nodes end their calls
};

}  // namespace troupe::sim::durable_messaging

#endif  // TROUPE_TESTS_SIM_MESSAGING_MESSAGING_FIXTURE_H_
