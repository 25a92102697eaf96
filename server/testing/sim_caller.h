// A client of simulated nodes. Each function runs the simulation until it has its result.
#ifndef TROUPE_SERVER_TESTING_SIM_CALLER_H_
#define TROUPE_SERVER_TESTING_SIM_CALLER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/testing/app_simulation.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/internal/v1/actor_rows.pb.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::sim {

class SimCaller {
 public:
  explicit SimCaller(AppSimulation& simulation) : simulation_(simulation) {}

  absl::StatusOr<actor::v1::Reply> Ask(actor::v1::Call call, Duration timeout);
  absl::Status Tell(actor::v1::Call call, Duration timeout);
  absl::Status ReplayDeadLetter(const std::string& actor, uint64_t number);
  absl::Status DeleteActor(const std::string& actor);

  // These retry for a minute, and then throw.
  std::vector<actor::v1::Event> Events(const std::string& actor);
  std::vector<internal::v1::QueuedMessage> DeadLetters(const std::string& actor);
  // The versions of all durable actors; none if one of them has work to do, or cannot be read.
  std::optional<std::map<std::string, uint64_t>> VersionsIfIdle();

 private:
  absl::Status CallOwner(const internal::v1::OwnerCall& call);
  template <typename R, typename Send>
  absl::StatusOr<R> CallActor(actor::v1::Call call, Duration timeout, const Send& send);
  // `read(router, deadline)` returns a Task<R>.
  template <typename R, typename Reader>
  absl::StatusOr<R> ReadOnce(const Reader& read);
  template <typename R, typename Reader>
  R Read(const std::string& actor, const Reader& read);
  bool IsDurable(const std::string& actor) const;

  AppSimulation& simulation_;
  uint64_t sequence_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_SIM_CALLER_H_
