// Three nodes with fake workers, and the calls with which an operator inspects and repairs durable actors.
#ifndef TROUPE_TESTS_SIM_ACTORS_OPERATIONS_FIXTURE_H_
#define TROUPE_TESTS_SIM_ACTORS_OPERATIONS_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/virtual_runtime.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/worker_fixture.h"

namespace troupe::sim {

class OperationsFixture : public WorkerFixture {
 protected:
  OperationsFixture() { world_.options.retry.max_attempts = 1; }

  template <typename Request, typename Response>
  using Method = void (ActorInspector::*)(const Request&, Duration, Done<Response>);

  template <typename Request, typename Response>
  Pending<Response> BeginInspect(Method<Request, Response> method, const Request& request, TroupeNode& node) {
    ActorInspector inspector(node.cluster(), node.kv().router(), node.virtual_actors());
    Pending<Response> pending;
    (inspector.*method)(request, absl::Seconds(20), ActorCluster::Into(pending));
    return pending;
  }
  template <typename Request, typename Response>
  absl::StatusOr<Response> Inspect(Method<Request, Response> method, const Request& request) {
    return cluster_.Await(BeginInspect(method, request, cluster_.AnyNode()));
  }

  // Without a name if it is not listed.
  actor::v1::VirtualTypeInfo Type(const std::string& name) {
    const actor::v1::ListTypesResponse listed =
        Inspect(&ActorInspector::ListTypes, actor::v1::ListTypesRequest()).value();
    const auto found = std::ranges::find(listed.types(), name, &actor::v1::VirtualTypeInfo::name);
    return found == listed.types().end() ? actor::v1::VirtualTypeInfo() : *found;
  }
  // Waits for "BACKLOG DEAD_LETTERS SUSPENDED", and gives the counts that the type has then.
  std::string AwaitCounts(const std::string& name, const std::string& expected) {
    std::string counts;
    cluster_.Eventually([&] {
      const actor::v1::VirtualTypeInfo type = Type(name);
      counts =
          absl::StrCat(type.backlog(), " ", type.dead_letters(), " ", type.suspended(), type.incomplete() ? "+" : "");
      return counts == expected;
    });
    return counts;
  }
  cluster::v1::GetStatusResponse Status() {
    Pending<cluster::v1::GetStatusResponse> status;
    cluster_.AnyNode().cluster_service().GetStatus({}, ActorCluster::kTimeout, ActorCluster::Into(status));
    return cluster_.Await(status).value();
  }
  std::vector<std::string> Warnings() {
    const cluster::v1::GetStatusResponse status = Status();
    std::vector<std::string> warnings;
    for (const cluster::v1::Problem& warning : status.warnings()) warnings.push_back(warning.summary());
    return warnings;
  }

  // A sequence number of 0 means no request ID.
  static actor::v1::DeleteActorRequest DeletionOf(const std::string& actor, uint64_t sequence = 0) {
    actor::v1::DeleteActorRequest request;
    request.set_actor(actor);
    if (sequence != 0) *request.mutable_request_id() = CallIdOf(/*client=*/9, sequence, /*first_unacked=*/1);
    return request;
  }
  absl::StatusOr<bool> Delete(const std::string& actor, uint64_t sequence = 0) {
    const auto response = Inspect(&ActorInspector::DeleteActor, DeletionOf(actor, sequence));
    return response.ok() ? absl::StatusOr<bool>(response->deleted()) : response.status();
  }
  absl::StatusOr<bool> Forget(const std::string& type) {
    actor::v1::ForgetTypeRequest request;
    request.set_type(type);
    const auto response = Inspect(&ActorInspector::ForgetType, request);
    return response.ok() ? absl::StatusOr<bool>(response->forgotten()) : response.status();
  }
  // Gives the sums of all pages.
  actor::v1::ReplayDeadLettersResponse ReplayProbes(bool discard = false) {
    actor::v1::ReplayDeadLettersRequest request;
    request.set_type("probe");
    request.set_all(true);
    request.set_discard(discard);
    actor::v1::ReplayDeadLettersResponse sum;
    do {
      const actor::v1::ReplayDeadLettersResponse page = Inspect(&ActorInspector::ReplayDeadLetters, request).value();
      sum.set_count(sum.count() + page.count());
      sum.set_skipped(sum.skipped() + page.skipped());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return sum;
  }
  actor::v1::QueueInfo InboxOf(const std::string& actor) {
    actor::v1::DescribeActorRequest request;
    request.set_actor(actor);
    return Inspect(&ActorInspector::DescribeActor, request).value().inbox();
  }
  bool AwaitBlocked(const std::string& type, uint64_t actors) {
    return cluster_.Eventually([&] { return Type(type).blocked() == actors; }, absl::Seconds(60));
  }
  static actor::v1::ReplayDeadLettersRequest SkipOf(const std::string& actor, uint64_t number) {
    actor::v1::ReplayDeadLettersRequest request;
    request.set_actor(actor);
    request.set_skip(number);
    return request;
  }
  // The number of dead letters that it has made, or the error's code. 0 stands for the first message.
  std::string Skip(const std::string& actor, uint64_t number = 0) {
    const auto skipped = Inspect(&ActorInspector::ReplayDeadLetters,
                                 SkipOf(actor, number == 0 ? InboxOf(actor).first_number() : number));
    return skipped.ok() ? absl::StrCat(skipped->count()) : absl::StatusCodeToString(skipped.status().code());
  }
  std::vector<std::string> List(actor::v1::ListVirtualActorsRequest request) {
    std::vector<std::string> names;
    do {
      const actor::v1::ListVirtualActorsResponse page = Inspect(&ActorInspector::ListVirtualActors, request).value();
      EXPECT_EQ(page.summaries_size(), request.sorted() ? page.actors_size() : 0);
      names.insert(names.end(), page.actors().begin(), page.actors().end());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return names;
  }

  // Sends messages from probe:sender, which fail while the world is broken.
  void SendFragile(const std::string& actor, size_t count) {
    for (size_t sent = 0; sent < count; sent += kMaxTurnRows) {
      const std::string send = absl::StrCat("sends { actor: '", actor, "' act { append: 'x' fragile: true } }");
      ASSERT_EQ(Act("probe:sender", Repeated(send, std::min(count - sent, kMaxTurnRows))), "") << last_error_;
      ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:sender").outbox().size() == 0; }));
    }
  }
  void KillWorker(FakeWorker& worker) {
    worker.Kill();
    cluster_.RunFor(absl::Seconds(2));
  }
  // Both grow with any work of the shards.
  std::pair<uint64_t, uint64_t> RevisionsAndReads() {
    const auto states = cluster_.Await(cluster_.AnyNode().kv().router().States(ActorCluster::kTimeout)).value();
    std::pair<uint64_t, uint64_t> sums;
    for (const auto& state : states) sums = {sums.first + state.value().revision, sums.second + state.value().reads};
    return sums;
  }
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_OPERATIONS_FIXTURE_H_
