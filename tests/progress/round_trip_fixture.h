// Counts the round trips between nodes that a call waits for, one after the other. Links are slow and all else is fast,
// so that count is the call's duration. Calls enter at a node without replicas, which is the worst case: each request
// takes one round trip to its shard's leader, and one from there to a quorum.
//
// Bulk work runs in parallel within these bounds:
//
//   watches that catch up  16 shards per node; a shard's pages of 1,000 keys or 512 KiB follow each other
//   verify                 16 shards, and fewer if they take over a second
//   backup                 3 shards, which need up to 18 MiB each
//   restore                16,000 keys or 2 MiB
//   import                 1,000 lines, so that later lines win and it can resume at a line
//   expired leases         12 per node, each in all of its shards
#ifndef TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_
#define TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_

#include <google/protobuf/text_format.h>

#include <cmath>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {

template <typename Service, typename Request, typename Response>
std::pair<Request, Response> MessagesOf(void (Service::*)(Request, Duration, Done<Response>));
template <typename Service, typename Request, typename Response>
std::pair<Request, Response> MessagesOf(void (Service::*)(Request, Duration, Done<Response>) const);
template <typename Method>
using RequestType = std::decay_t<typename decltype(MessagesOf(Method()))::first_type>;
template <typename Method>
using ResponseType = typename decltype(MessagesOf(Method()))::second_type;

class RoundTripFixture : public ClusterFixture {
 protected:
  static constexpr Duration kRoundTrip = absl::Milliseconds(100);

  RoundTripFixture() {
    cluster_.shards = 16;
    cluster_.max_log_bytes = 64 << 20;
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    cluster_.placement = [](const std::string& name) { return PlacementSettings{.storage = name != "entry"}; };
    for (const char* name : {"n1", "n2", "n3"}) cluster_.sync_times[name] = absl::ZeroDuration();
  }

  void SetUp() override {
    StartThree();
    Start({"entry"});
    // The leaders spread over the nodes.
    cluster_.simulator().RunFor(absl::Seconds(20));
    cluster_.SetRoundTrip(kRoundTrip);
    // Each node's next read finds out that its links have become slow.
    ASSERT_TRUE(Call(entry().kv(), &KvService::List, {}).ok());
  }

  TroupeNode& entry() { return *cluster_.node("entry"); }

  // `calls` runs the simulation until its calls are answered.
  template <typename Calls>
  int RoundTripsOf(Calls calls) {
    const Instant began = cluster_.simulator().Now();
    calls();
    return static_cast<int>(std::lround(absl::FDivDuration(cluster_.simulator().Now() - began, kRoundTrip)));
  }

  // The call must succeed.
  template <typename Service, typename Request, typename Response>
  int RoundTripsOf(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                   const Request& request) {
    return RoundTripsOf([&] { EXPECT_EQ(Call(service, method, request).status(), absl::OkStatus()); });
  }

  template <typename Condition>
  int RoundTripsUntil(Condition condition) {
    return RoundTripsOf([&] { EXPECT_TRUE(cluster_.simulator().RunUntil(condition, absl::Minutes(1))); });
  }

  template <typename Message>
  static Message Parsed(const std::string& text) {
    Message message;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
    return message;
  }

  // Sends `count` requests at once, with their numbers in place of each # in the text. All must succeed. Sets `trips_`,
  // and gives the last response.
  template <typename Service, typename Method>
  ResponseType<Method> Send(Service& service, Method method, const std::string& text = "", int count = 1) {
    ResponseType<Method> last;
    int answered = 0;
    trips_ = RoundTripsOf([&] {
      for (int i = 0; i < count; ++i) {
        const auto request = Parsed<RequestType<Method>>(absl::StrReplaceAll(text, {{"#", absl::StrCat(i)}}));
        (service.*method)(request, kTimeout, [&](absl::StatusOr<ResponseType<Method>> response) {
          EXPECT_EQ(response.status(), absl::OkStatus()) << text;
          if (response.ok()) last = *std::move(response);
          ++answered;
        });
      }
      cluster_.simulator().RunUntil([&] { return answered == count; }, 2 * kTimeout);
    });
    EXPECT_EQ(answered, count);
    return last;
  }

  template <typename Service, typename Method>
  int Trips(Service& service, Method method, const std::string& text = "") {
    Send(service, method, text);
    return trips_;
  }

  void Fill(const std::string& prefix, int keys) {
    WriteKeys batch;
    for (int i = 0; i < keys; ++i) batch.writes.push_back({.key = absl::StrCat(prefix, i), .value = "v"});
    const Router::Ends outcomes = Await(RouterOn("entry").WriteEach(std::move(batch), kTimeout)).value();
    for (const auto& outcome : outcomes) ASSERT_EQ(outcome.status(), absl::OkStatus());
  }

  int trips_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_
