#include "clients/cpp/kv_api.h"

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "absl/types/optional.h"
#include "proto/call_status.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

// The type URL of a KeyState: a status' payloads are named by type, as an Any on the wire is.
constexpr char kKeyState[] = "type.googleapis.com/troupe.kv.v1.KeyState";
constexpr char kNoQuorum[] = "type.googleapis.com/troupe.kv.v1.NoQuorum";
// These payloads mark statuses that only the client's side can make. They never travel.
constexpr char kNoNodeAnswered[] = "troupe/no-node-answered";
constexpr char kConnectionLost[] = "troupe/connection-lost";

absl::Status MarkedUnavailable(std::string_view message, const char* mark) {
  absl::Status status = absl::UnavailableError(absl::string_view(message.data(), message.size()));
  status.SetPayload(mark, absl::Cord());
  return status;
}

}  // namespace

Future<KvApi::Incremented> KvApi::IncrementWithTtl(std::string_view, int64_t, absl::Duration, absl::Duration) {
  return ResolvedFuture<Incremented>(absl::UnimplementedError("this KvApi does not implement IncrementWithTtl"));
}

Future<std::vector<std::optional<KvApi::KeyValue>>> KvApi::GetTogether(const std::vector<std::string>&,
                                                                       absl::Duration) {
  return ResolvedFuture<std::vector<std::optional<KeyValue>>>(
      absl::UnimplementedError("this KvApi does not implement GetTogether"));
}

KvApi::KeyState FromWire(const kv::v1::KeyState& wire) {
  KvApi::KeyState state;
  state.exists = wire.exists();
  state.version = wire.version();
  state.value = wire.value();
  state.value_size = wire.value_size();
  state.shard = wire.shard();
  state.revision = wire.revision();
  return state;
}

std::optional<KvApi::KeyState> KeyStateOf(const absl::Status& status) {
  const absl::optional<absl::Cord> payload = status.GetPayload(kKeyState);
  kv::v1::KeyState wire;
  if (!payload.has_value() || !wire.ParseFromString(std::string(*payload))) return std::nullopt;
  return FromWire(wire);
}

absl::Status WithKeyState(absl::Status status, const KvApi::KeyState& state) {
  kv::v1::KeyState wire;
  wire.set_exists(state.exists);
  wire.set_version(state.version);
  wire.set_value(state.value);
  wire.set_value_size(state.value_size);
  wire.set_shard(state.shard);
  wire.set_revision(state.revision);
  status.SetPayload(kKeyState, absl::Cord(wire.SerializeAsString()));
  return status;
}

std::vector<std::string> MissingNodesOf(const absl::Status& status) {
  const absl::optional<absl::Cord> payload = status.GetPayload(kNoQuorum);
  kv::v1::NoQuorum wire;
  if (!payload.has_value() || !wire.ParseFromString(std::string(*payload))) return {};
  return {wire.missing_nodes().begin(), wire.missing_nodes().end()};
}

bool NoNodeAnswered(const absl::Status& status) { return status.GetPayload(kNoNodeAnswered).has_value(); }

absl::Status NoNodeAnsweredError(std::string_view message) { return MarkedUnavailable(message, kNoNodeAnswered); }

bool OutcomeUnknown(const absl::Status& status) {
  using actor::v1::CallError;
  if (const std::optional<CallError> details = CallErrorOf(status)) {
    // Only a handler's own error is left to its code, such as NOT_FOUND from a topic.
    const bool from_handler =
        details->reason() == CallError::APPLICATION && details->delivery() == CallError::DELIVERED;
    if (!from_handler) return details->delivery() != CallError::NOT_DELIVERED;
  }
  switch (status.code()) {
    case absl::StatusCode::kOk:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kOutOfRange:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kUnimplemented:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kPermissionDenied:
      return false;
    case absl::StatusCode::kUnavailable:
      return status.GetPayload(kConnectionLost).has_value();
    default:
      return true;
  }
}

absl::Status ConnectionLostError(std::string_view message) { return MarkedUnavailable(message, kConnectionLost); }

}  // namespace troupe
