#include "cluster/remote/wire_status.h"

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "cluster/remote/wire_format.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

constexpr size_t kMaxErrorText = 64 << 10;
// Travels with the status like the details that an actor gives to its errors.
constexpr char kAnswerLost[] = "troupe/answer-lost";

}  // namespace

std::string ToWireText(absl::string_view text) {
  std::string copy(Utf8Prefix({text.data(), text.size()}, kMaxErrorText));
  return IsUtf8(copy) ? copy : absl::CEscape(copy).substr(0, kMaxErrorText);
}

absl::Status FromWireStatus(int32_t code, const std::string& message) {
  return code == 0 ? absl::UnknownError(message) : StatusFromWire(code, message);
}

absl::Status AnswerLostError(absl::string_view message) {
  absl::Status status = absl::ResourceExhaustedError(message);
  status.SetPayload(kAnswerLost, absl::Cord());
  return status;
}

bool AnswerWasLost(const absl::Status& status) { return status.GetPayload(kAnswerLost).has_value(); }

}  // namespace troupe
