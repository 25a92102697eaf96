// A Set or Delete that is atomic with its HTTP preconditions.
//
// Most preconditions equal a condition of the store, and take one call. The others take a compare-and-swap loop: read
// the version, evaluate the preconditions, and write only if the key still has that version.
#ifndef TROUPE_SERVER_HTTP_CONDITIONAL_WRITE_H_
#define TROUPE_SERVER_HTTP_CONDITIONAL_WRITE_H_

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "clients/cpp/kv_api.h"
#include "kvstore/service/kv_service.h"
#include "server/http/preconditions.h"

namespace troupe {

// Owned by a shared_ptr, which its pending call holds. One call is pending at a time, so it needs no lock.
template <typename Request, typename Response>
class ConditionalWrite : public std::enable_shared_from_this<ConditionalWrite<Request, Response>> {
 public:
  // `done` gets FAILED_PRECONDITION with the key's state if the preconditions do not hold.
  ConditionalWrite(KvService& service, Request request, Preconditions preconditions, Duration timeout,
                   Done<Response> done)
      : service_(service),
        request_(std::move(request)),
        preconditions_(std::move(preconditions)),
        deadline_(service.router().executor().Now() + timeout),
        done_(std::move(done)) {}

  void Start() {
    if (const std::optional<Condition> condition = preconditions_.AsCondition()) {
      return Send(*condition, std::move(done_));
    }
    kv::v1::GetRequest get;
    get.set_key(request_.key());
    service_.Get(get, TimeLeft(), [self = this->shared_from_this()](const absl::StatusOr<kv::v1::GetResponse>& read) {
      if (read.ok()) return self->CompareAndSwap(read->version());
      if (absl::IsNotFound(read.status())) return self->CompareAndSwap(std::nullopt);
      self->done_(read.status());
    });
  }

 private:
  static constexpr bool kDeletes = std::is_same_v<Request, kv::v1::DeleteRequest>;

  Duration TimeLeft() const { return deadline_ - service_.router().executor().Now(); }

  // `version` is the one last seen; nullopt if the key did not exist.
  void CompareAndSwap(std::optional<uint64_t> version) {
    if (!preconditions_.Hold(version)) {
      return done_(WithKeyState(absl::FailedPreconditionError("the preconditions do not hold"),
                                KvApi::KeyState{.exists = version.has_value(), .version = version.value_or(0)}));
    }
    if (kDeletes && !version) return done_(absl::NotFoundError("the key does not exist"));
    if (TimeLeft() <= absl::ZeroDuration()) {
      return done_(absl::UnavailableError("the key kept changing until the timeout; nothing was written, try again"));
    }
    Send(version ? Condition::IfVersion(*version) : Condition::IfAbsent(),
         [self = this->shared_from_this()](absl::StatusOr<Response> response) {
           const std::optional<KvApi::KeyState> state = KeyStateOf(response.status());
           if (!absl::IsFailedPrecondition(response.status()) || !state) return self->done_(std::move(response));
           self->CompareAndSwap(state->exists ? std::optional(state->version) : std::nullopt);
         });
  }

  void Send(const Condition& condition, Done<Response> done) {
    using Kind = Condition::Kind;
    // The service gets a copy, because the retry may begin on another thread before this call returns.
    Request request = request_;
    if (condition.kind == Kind::kAbsent) request.mutable_condition()->set_exists(false);
    if (condition.kind == Kind::kPresent) request.mutable_condition()->set_exists(true);
    if (condition.kind == Kind::kVersion) request.mutable_condition()->set_version(condition.version);
    if constexpr (kDeletes) {
      service_.Delete(request, TimeLeft(), std::move(done));
    } else {
      service_.Set(request, TimeLeft(), std::move(done));
    }
  }

  KvService& service_;
  const Request request_;
  const Preconditions preconditions_;
  const Instant deadline_;
  Done<Response> done_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_CONDITIONAL_WRITE_H_
