// What the cluster says about keys, as sentences for people. The CLI prints them, and a node's HTTP door sends them.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ERROR_TEXT_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ERROR_TEXT_H_

#include <string>

#include "absl/status/status.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

inline constexpr char kNotFoundText[] = "(not found)";

// Tells the value as it is, as in: the value is "red" (version 7).
std::string ValueNow(const KvApi::KeyState& state);
// Why a condition does not hold, as in "the version is 8, not 7".
std::string WhyNot(const Condition& condition, const KvApi::KeyState& state);

enum class Effect { kReads, kWrites };
// What went wrong with a call. After a write whose outcome is unknown, a second line says so.
std::string FailureText(const absl::Status& status, Effect effect);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ERROR_TEXT_H_
