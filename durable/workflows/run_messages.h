// Gives a run's messages, which are JSON, to its machine. docs/internals/workflows.md lists them.
#ifndef TROUPE_DURABLE_WORKFLOWS_RUN_MESSAGES_H_
#define TROUPE_DURABLE_WORKFLOWS_RUN_MESSAGES_H_

#include <array>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "durable/workflows/run_machine.h"

namespace troupe::durable {

struct RunMethod {
  const char* name;
  const char* json_template;
};
// Those that clients and other actors may send.
inline constexpr std::array<RunMethod, 4> kRunMethods = {{{"start", R"({"input":null})"},
                                                          {"signal", R"({"name":"","value":true})"},
                                                          {"cancel", R"({"withdraw":false})"},
                                                          {"retry", "null"}}};

struct RunMessage {
  const std::string& method;  // one of kRunMethods
  const std::string& json;    // valid, or empty
  const std::string& id;
  int64_t accepted_ms = 0;
  // It has waited in the inbox since before the actor became a run. Its sender was told that it is accepted, by the
  // rules of release 0.7.
  bool was_stored = false;
};

// Returns false if the run drops the message.
absl::StatusOr<bool> ApplyRunMessage(RunMachine& machine, const RunMessage& message);
// For the JSON of a `start` that a parent's retry sends again. It then also retries the child, if that has failed.
// With `cancels`, it cancels the child before any of its steps can begin.
void AddRetryToStart(std::string& json, bool cancels);
// For the JSON of a `step_done`. The outcome of a request from before a restart is ignored.
void ApplyStepDone(RunMachine& machine, const std::string& json, int64_t now_ms);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_RUN_MESSAGES_H_
