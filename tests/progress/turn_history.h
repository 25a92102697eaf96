// Records the calls and turns of an ActorProgram, and checks their effects, order, IDs and instances.
//
// Each run of a handler gets a number, which is its reply and the actor's next state. So the stored state leads back
// through exactly those turns that were committed. If an actor has deleted itself, the reply of that turn leads back
// through its earlier life.
#ifndef TROUPE_TESTS_PROGRESS_TURN_HISTORY_H_
#define TROUPE_TESTS_PROGRESS_TURN_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "tests/progress/actor_program.h"
#include "tests/progress/findings.h"

namespace troupe::sim {

using TurnNumber = size_t;  // 0 stands for none

class TurnHistory {
 public:
  using InstanceId = std::pair<std::string, uint64_t>;  // a worker's stream, and Invocation.instance

  TurnHistory(const ActorProgram& program, Findings& findings) : program_(program), findings_(findings) {}

  void OnCalled(const PlannedMessage& message);
  // For a call or a request. A tell's reply is 0.
  void OnAnswered(const PlannedMessage& message, TurnNumber reply);
  void OnTimedOut(const PlannedMessage& request);
  TurnNumber BeginTurn(const PlannedMessage& message, const std::string& id, const InstanceId& instance,
                       TurnNumber state);
  void EndTurn(TurnNumber turn);
  void OnDrain(const std::string& stream) { draining_.insert(stream); }

  // Checks the committed turns, given each actor's stored state. Returns the messages that have yet to take effect.
  std::vector<const PlannedMessage*> CheckEffects(const std::map<std::string, TurnNumber>& states);

  bool all_have_run() const { return have_run_.size() == program_.messages().size(); }
  Instant last_turn() const { return last_turn_; }
  // The accepted jobs that have never begun.
  size_t waiting_jobs(char type) { return waiting_jobs_[type].size(); }

 private:
  struct Turn {
    const PlannedMessage* message = nullptr;
    InstanceId instance;
    TurnNumber state = 0;
    Instant began;
  };
  struct Delivery {
    std::optional<Instant> called, answered;  // the first time
    std::optional<std::string> id;
    TurnNumber reply = 0;
    bool timed_out = false;
  };
  struct Instance {
    Instant created;
    TurnNumber state = 0;                  // after its last turn
    std::optional<Instant> replaced = {};  // when a caller had a reply from a later instance
  };
  struct ActorTurns {
    std::map<InstanceId, Instance> instances;
    TurnNumber last = 0;
  };

  void CheckId(const PlannedMessage& message, const std::string& id);
  void CheckDurableInstance(const Turn& turn, const Instance& instance);
  void CheckVolatileInstance(const Turn& turn, const Instance& instance, const Turn& previous);
  // `committed` has the turn of each message.
  void CheckOrder(TurnNumber state, const std::vector<TurnNumber>& committed);

  const ActorProgram& program_;
  Findings& findings_;
  std::vector<Turn> turns_{1};
  std::map<size_t, Delivery> deliveries_;
  std::map<std::string, ActorTurns> actors_;
  std::set<std::string> ids_;
  std::set<std::string> draining_;
  std::set<size_t> have_run_;
  std::map<char, std::set<size_t>> waiting_jobs_;
  Instant last_turn_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_TURN_HISTORY_H_
