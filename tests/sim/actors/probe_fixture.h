// Three nodes with the actors of probe.h. Messages are written in protobuf's text format, and a result is a string:
// the entries of the log ("a,b"), or the error's reason and delivery ("TOO_LARGE NOT_DELIVERED").
#ifndef TROUPE_TESTS_SIM_ACTORS_PROBE_FIXTURE_H_
#define TROUPE_TESTS_SIM_ACTORS_PROBE_FIXTURE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/sim/actors/probe.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {

actor::v1::Call ActCall(const std::string& actor, const std::string& act);
actor::v1::Call RelayCall(const std::string& actor, const std::string& relay);
actor::v1::Call WithId(actor::v1::Call call, uint64_t sequence, uint64_t first_unacked = 1);
actor::v1::Call WithKey(actor::v1::Call call, const std::string& key);
std::string Repeated(const std::string& text, size_t count);

class ProbeFixture : public ::testing::Test {
 protected:
  ProbeFixture();

  void Start();
  // Kills all nodes, and starts them with wall clocks that have advanced by `outage`.
  void RestartAll(Duration outage = absl::ZeroDuration());

  // These go through `via_`, or any node if that is empty. A tell that is accepted gives "accepted".
  std::string Ask(const actor::v1::Call& call);
  std::string Tell(const actor::v1::Call& call);
  std::string Act(const std::string& actor, const std::string& act) { return Ask(ActCall(actor, act)); }
  std::string Read(const std::string& actor) { return Ask(CallTo(actor, test::probe::Read())); }
  std::string Describe(const durable::CallResult& result);

  // These activate no actor.
  durable::pb::ActorHead Head(const std::string& actor);
  std::string Stored(const std::string& actor);
  // Waits for these entries, and gives those that the actor has then.
  std::string AwaitStored(const std::string& actor, const std::string& entries);
  size_t CountRows(const std::string& prefix);

  // Edits a committed row behind its owner's back.
  void EditRow(const std::string& key, const std::function<void(std::string&)>& edit);
  // The shard's clock would need days of simulation to expire a row. One from another cluster ages by the wall clock.
  void StampAsRestored(const std::string& key);
  // Moves the wall clocks, and runs until the expired rows have been deleted.
  void SweepAfter(Duration shift);
  // The first actor of the type that passes the test.
  std::string FindActor(const std::string& type, const std::function<bool(const std::string&)>& fits);
  std::string OtherNodeThan(const std::string& node) { return node == "n1" ? "n2" : "n1"; }
  size_t Runs(const std::string& append) const;
  bool LastErrorSays(const std::string& text) const;

  test::probe::ProbeWorld world_;
  std::set<std::string> hosts_ = {"n1", "n2", "n3", "n4"};  // read when a node starts
  std::function<void(App&)> extend_app_ = [](App&) {};      // likewise
  std::string via_;
  absl::Status last_error_;

 private:
  std::string Via() { return via_.empty() ? cluster_.ReadyNodes().at(0) : via_; }

  std::map<std::string, App> apps_;

 protected:
  ActorCluster cluster_{/*seed=*/1};
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_PROBE_FIXTURE_H_
