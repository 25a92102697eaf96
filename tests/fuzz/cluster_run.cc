#include "tests/fuzz/cluster_run.h"

#include <array>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "tests/sim/harness/sim_cluster.h"
#include "troupe/internal/v1/remote.pb.h"

// Any messages would do for the application. These have fields of many types.
TROUPE_REPLY(troupe::internal::v1::Deliver, troupe::internal::v1::Answer);

namespace troupe::fuzz {
namespace {

constexpr Duration kCallTimeout = absl::Seconds(1);
// Long enough for the receiver to act on the frame, and for most of its timers to fire.
constexpr Duration kAfterFrame = absl::Milliseconds(500);
constexpr auto kIgnoreResponse = [](const auto&) {};

class EchoActor : public Actor<EchoActor> {
 public:
  absl::StatusOr<internal::v1::Answer> Handle(const internal::v1::Deliver& message, Context&) {
    internal::v1::Answer answer;
    answer.set_message(message.message());
    if (message.ask() == 0) return answer;
    return absl::FailedPreconditionError(message.payload());
  }
};

void CallEchoActor(TroupeNode& node) {
  AppHost& host = node.app_host();
  internal::v1::Deliver message;
  message.set_message("hello");
  if (const auto echo = host.registry().Lookup<internal::v1::Deliver>("echo"); echo.ok()) {
    echo->Ask(message, kCallTimeout).Then(kIgnoreResponse);
  }
  actor::v1::LookupRequest lookup;
  lookup.set_actor("echo");
  host.router().Lookup(lookup, kCallTimeout, kIgnoreResponse);
  actor::v1::Call call;
  call.set_actor("echo");
  call.set_message("Deliver");
  call.set_protobuf(message.SerializeAsString());
  host.router().Tell(call, kCallTimeout, kIgnoreResponse);
  host.router().Ask(call, kCallTimeout, kIgnoreResponse);
  call.set_json(
      R"({"to": {"actor": "1", "node_id": "n1"}, "message": "hello", "payload": "aGVsbG8=", "timeout_micros": 5})");
  host.router().Ask(call, kCallTimeout, kIgnoreResponse);
  call.set_json(R"({"ask": 1, "payload": "YW4gZXJyb3I="})");
  host.router().Ask(call, kCallTimeout, kIgnoreResponse);
}

void WriteSampleKeys(TroupeNode& node) {
  for (int i = 0; i < 6; ++i) {
    kv::v1::SetRequest set;
    set.set_key(absl::StrCat("key", i));
    set.set_value(std::string(100, '1'));
    if (i % 2 == 0) set.set_ttl_ms(i == 0 ? 200 : 60000);
    if (i == 1) set.mutable_condition()->set_value("old");
    node.kv().Set(set, kCallTimeout, kIgnoreResponse);
  }
  kv::v1::IncrementRequest increment;
  increment.set_key("counter");
  node.kv().Increment(increment, kCallTimeout, kIgnoreResponse);
}

void ReadEverything(TroupeNode& node) {
  kv::v1::GetRequest get;
  get.set_key("key3");
  node.kv().Get(get, kCallTimeout, kIgnoreResponse);
  node.kv().List({}, kCallTimeout, kIgnoreResponse);
  node.backup().VerifyShard({}, kCallTimeout, kIgnoreResponse);
  kv::v1::HoldShardRequest hold;
  hold.set_known_version(kNewestClusterVersion);
  node.backup().HoldShard(hold, kCallTimeout, [&node](const absl::StatusOr<kv::v1::HoldShardResponse>& held) {
    if (!held.ok()) return;
    kv::v1::ReadShardRequest read;
    read.set_moment(held->moment());
    node.backup().ReadShard(read, kCallTimeout, kIgnoreResponse);
  });
  kv::v1::VerifyFilesRequest verify;
  verify.set_node("n1");
  node.backup().VerifyFiles(verify, kCallTimeout, kIgnoreResponse);
  node.cluster_service().GetStatus({}, kCallTimeout, kIgnoreResponse);
  node.cluster_service().GetShardMap({}, kCallTimeout, kIgnoreResponse);
  node.cluster_service().DescribeNodes({}, kCallTimeout, kIgnoreResponse);
  node.cluster_service().ListEvents({}, kCallTimeout, kIgnoreResponse);
  node.actor_service().ListActors({}, kCallTimeout, kIgnoreResponse);
}

// Starts n1 with the application, so that its actors have the same IDs in every run.
void StartFirstNode(sim::SimCluster& cluster) {
  static const App app = App().Named<EchoActor, internal::v1::Deliver>("echo");
  cluster.app = &app;
  cluster.shards = 1;
  // The log is truncated after the first writes, so the joining nodes need snapshots. At this rate those take several
  // chunks.
  cluster.max_log_bytes = 500;
  cluster.snapshot_rate = 2400;
  cluster.Start("n1");
  cluster.simulator().RunUntil([&] { return cluster.ready("n1"); }, absl::Seconds(10));
  CHECK(cluster.node("n1")->app_host().Start().ok());
}

struct AnswerReceiver final : FrameReceiver {
  void OnFrame(const std::string&, Lane, std::string bytes) override {
    internal::v1::ActorFrame frame;
    CHECK(frame.ParseFromString(bytes)) << "the node sent a frame that its peer cannot parse";
    if (frame.has_answer()) code = static_cast<absl::StatusCode>(frame.answer().code());
  }
  void OnLost(const std::string&, Lane, const FrameLoss&) override {}

  std::optional<absl::StatusCode> code;
};

// `intercept` sees each frame, and returns true if it has replaced it.
void RunScript(const std::function<bool(Lane lane, std::string& frame)>& intercept) {
  Instant end = Instant::Never();
  sim::SimCluster cluster(/*seed=*/1);
  Simulator& simulator = cluster.simulator();
  cluster.network().intercept = [&](Lane lane, std::string& frame) {
    if (intercept(lane, frame)) end = simulator.Now() + kAfterFrame;
  };
  const auto wait = [&](Duration duration) { simulator.RunUntil([&] { return simulator.Now() >= end; }, duration); };
  // A replaced frame may make the cluster refuse a node, which then exits.
  const auto call = [&](const std::string& name, void (*calls)(TroupeNode&)) {
    if (simulator.Now() < end && cluster.up(name) && cluster.ready(name)) calls(*cluster.node(name));
    wait(absl::Milliseconds(100));
  };
  StartFirstNode(cluster);
  call("n1", WriteSampleKeys);
  cluster.Start("n2");
  cluster.Start("n3");
  wait(absl::Milliseconds(1500));
  // At least one of these two is not the leader.
  for (const char* name : {"n2", "n3"}) {
    call(name, WriteSampleKeys);
    call(name, ReadEverything);
  }
  call("n2", CallEchoActor);
  wait(kAfterFrame);
}

}  // namespace

const std::vector<std::string>& RecordedFrames(Lane lane) {
  static const auto recorded = [] {
    std::array<std::vector<std::string>, kLanes> frames;
    RunScript([&](Lane sent_on, std::string& frame) {
      frames[static_cast<size_t>(sent_on)].push_back(frame);
      return false;
    });
    return frames;
  }();
  return recorded[static_cast<size_t>(lane)];
}

std::optional<absl::StatusCode> SendToLoneNode(const std::string& frame) {
  AnswerReceiver receiver;
  sim::SimCluster cluster(/*seed=*/1);
  StartFirstNode(cluster);
  CHECK(cluster.Set("n1", "key3", "1").ok());
  const std::unique_ptr<Transport> peer = cluster.network().NewTransport("n2:7101");
  peer->Start(receiver);
  CHECK(peer->Send("n1:7101", Lane::kActors, frame).ok());
  cluster.simulator().RunFor(absl::Milliseconds(20));
  return receiver.code;
}

bool RunWithFrame(Lane lane, size_t position, const std::string& frame) {
  const std::string& expected = RecordedFrames(lane).at(position);
  size_t seen = 0;
  RunScript([&](Lane sent_on, std::string& sent) {
    if (sent_on != lane || seen++ != position) return false;
    // Some answers on the actors lane hold readings of the wall clock.
    CHECK(lane == Lane::kActors || sent == expected) << "the run is not deterministic";
    sent = frame;
    return true;
  });
  return seen > position;
}

}  // namespace troupe::fuzz
