#include "server/testing/test_cluster.h"

#include <utility>

#include "server/testing/app_simulation.h"
#include "server/testing/random_faults.h"
#include "server/testing/sim_caller.h"

namespace troupe::testing {
namespace {

actor::v1::Call TestCall(const std::string& actor, const google::protobuf::Message& message,
                         const TestCallOptions& options) {
  actor::v1::Call call;
  call.set_actor(actor);
  call.set_message(message.GetTypeName());
  call.set_protobuf(message.SerializeAsString());
  call.set_idempotency_key(options.idempotency_key);
  return call;
}

}  // namespace

TestCluster::TestCluster(const App& app, uint64_t seed, int nodes)
    : simulation_(std::make_unique<sim::AppSimulation>(app, seed, nodes)),
      caller_(std::make_unique<sim::SimCaller>(*simulation_)),
      faults_(std::make_unique<sim::RandomFaults>(*simulation_)) {
  const auto get_status = [](TroupeNode& node, Duration limit, Done<cluster::v1::GetStatusResponse> done) {
    node.cluster_service().GetStatus({}, limit, std::move(done));
  };
  const auto survives_a_failure = [&] {
    const Instant deadline = simulation_->simulator().Now() + absl::Seconds(5);
    const auto status = simulation_->CallNode<cluster::v1::GetStatusResponse>(deadline, get_status);
    return status.has_value() && status->ok() && (*status)->nodes_may_fail() > 0;
  };
  if (nodes >= 3 && !RunUntil(survives_a_failure)) simulation_->Fail("the shards did not get their replicas");
}

TestCluster::~TestCluster() = default;

absl::StatusOr<actor::v1::Reply> TestCluster::AskUntyped(const std::string& actor,
                                                         const google::protobuf::Message& message,
                                                         const TestCallOptions& options) {
  return caller_->Ask(TestCall(actor, message, options), options.timeout);
}

absl::Status TestCluster::Tell(const std::string& actor, const google::protobuf::Message& message,
                               const TestCallOptions& options) {
  return caller_->Tell(TestCall(actor, message, options), options.timeout);
}

absl::Time TestCluster::Now() const { return simulation_->WallTime(); }

void TestCluster::RunFor(Duration duration) {
  simulation_->StepUntil([] { return false; }, simulation_->simulator().Now() + duration);
}

bool TestCluster::RunUntil(const std::function<bool()>& condition, Duration limit) {
  return simulation_->PollUntil(condition, limit);
}

bool TestCluster::RunUntilIdle(Duration limit) {
  // One pass could miss a message that moves from an actor that it reads later to one that it has read.
  const auto idle = [this] {
    const auto first = caller_->VersionsIfIdle();
    if (first.has_value() && first == caller_->VersionsIfIdle()) return true;
    RunFor(absl::Milliseconds(40));
    return false;
  };
  return RunUntil(idle, limit);
}

void TestCluster::After(Duration delay, std::function<void()> callback) {
  simulation_->After(delay, std::move(callback));
}

void TestCluster::OnCommit(const std::string& actor, std::function<void()> callback) {
  simulation_->commits().Watch(actor, std::move(callback));
}

const std::vector<std::string>& TestCluster::nodes() const { return simulation_->nodes(); }

std::string TestCluster::OwnerOf(const std::string& actor) { return simulation_->OwnerOf(actor); }

void TestCluster::Kill(const std::string& node) { simulation_->Kill(node); }

void TestCluster::Restart(const std::string& node) { simulation_->Restart(node); }

void TestCluster::RestartAll() {
  for (const std::string& node : nodes()) Restart(node);
}

void TestCluster::Deploy(const std::string& node, const App& app) {
  simulation_->SetApp(node, app);
  Restart(node);
}

void TestCluster::Deploy(const App& app) {
  for (const std::string& node : nodes()) Deploy(node, app);
}

void TestCluster::Isolate(const std::string& node) { simulation_->Isolate(node); }

void TestCluster::Heal() { simulation_->Heal(); }

void TestCluster::StartFaults() { faults_->Start(); }

void TestCluster::StopFaults() { faults_->Stop(); }

std::vector<actor::v1::Event> TestCluster::Events(const std::string& actor) { return caller_->Events(actor); }

std::vector<TestDeadLetter> TestCluster::DeadLetters(const std::string& actor) {
  std::vector<TestDeadLetter> letters;
  for (const troupe::internal::v1::QueuedMessage& stored : caller_->DeadLetters(actor)) {
    letters.push_back({stored.sequence(), stored.call(), stored.sender(), stored.error()});
  }
  return letters;
}

absl::Status TestCluster::ReplayDeadLetter(const std::string& actor, uint64_t number) {
  return caller_->ReplayDeadLetter(actor, number);
}

absl::Status TestCluster::DeleteActor(const std::string& actor) { return caller_->DeleteActor(actor); }

}  // namespace troupe::testing
