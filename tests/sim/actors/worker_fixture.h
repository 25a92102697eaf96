// Three nodes with fake workers, which run their turns in virtual time. clients/conformance has real ones.
#ifndef TROUPE_TESTS_SIM_ACTORS_WORKER_FIXTURE_H_
#define TROUPE_TESTS_SIM_ACTORS_WORKER_FIXTURE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/streams/client_stream.h"
#include "tests/sim/actors/probe_fixture.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::sim {

inline constexpr char kTally[] = R"(types { name: "tally" durable: true idle_timeout_ms: 5000
  methods { name: "add" } methods { name: "script" } methods { name: "get" read_only: true }
  methods { name: "hidden" internal: true } })";

// Its state is a number. "get" reads it. "script" and "peek" take the turn's result in text format. "sleep" and "crash"
// take milliseconds, after which the first adds 1 and the second kills the worker. "note" records its message, and adds
// 1 if the actor is durable. "reject" fails for good, and "throttle" always waits its milliseconds for a rate limit.
// Any other method adds its argument.
class FakeWorker final : public ClientSink, public std::enable_shared_from_this<FakeWorker> {
 public:
  explicit FakeWorker(ActorCluster& cluster) : cluster_(cluster) {}

  // `open` is in text format. Unless it names a concurrency, that is 1,024, as in the SDKs.
  void Connect(const std::string& node, const std::string& open);
  void Drain();
  void Kill() { session_.reset(); }
  size_t running() const { return running_.size(); }
  bool alive() const { return session_ != nullptr; }

  void Send(std::string_view bytes) override;
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { cluster_.After(absl::ZeroDuration(), std::move(then)); }
  void Finish(const absl::Status& status) override { ended = ended.value_or(status); }

  Duration delay = absl::Milliseconds(2);  // before an invocation begins
  bool reads_state = true;
  bool decodes_arguments = true;
  bool opened = false;
  bool accepts_requests = false;
  bool accepts_job_options = false;
  int invocations = 0;
  int passivated = 0;
  int cancelled = 0;
  int turns = 0;
  int read_only_turns = 0;
  size_t most_at_once = 0;
  std::optional<absl::Status> ended;
  std::set<uint64_t> instances;  // that are not passivated
  std::vector<std::string> traceparents;
  std::vector<std::optional<std::string>> bookings;
  std::vector<std::string> notes;  // "SENDER JSON"

 private:
  struct Run;

  void Continue(const std::shared_ptr<Run>& run);
  void Report(Run& run, bool more);
  void After(Duration pause, std::function<void()> action);

  ActorCluster& cluster_;
  std::unique_ptr<ClientSession<actor::v1::HostRequest>> session_;
  std::set<std::string, std::less<>> durable_types_;
  std::multiset<uint64_t> running_;  // instances
};

actor::v1::Call MethodCall(const std::string& actor, const std::string& method, const std::string& json = "");

class WorkerFixture : public ProbeFixture {
 protected:
  void SetUp() override { Start(); }
  void TearDown() override;

  // Waits until the node has accepted or refused it.
  FakeWorker& Connect(const std::string& node, const std::string& open = kTally);
  Pending<actor::v1::Reply> Begin(actor::v1::Call call, const std::string& via = "n1");
  std::string Await(const Pending<actor::v1::Reply>& pending);
  std::string Call(const std::string& actor, const std::string& method, const std::string& json = "") {
    return Await(Begin(MethodCall(actor, method, json)));
  }

  std::vector<std::shared_ptr<FakeWorker>> workers_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_WORKER_FIXTURE_H_
