// A saga changes several durable actors one after another, and undoes its changes in reverse order if one fails.
//
//   TROUPE_REPLY(Trip, troupe::SagaStatus);
//
//   class Booking : public troupe::Saga<Trip> {
//     absl::StatusOr<troupe::SagaPlan> Plan(const Trip& trip, const Context&) const override {
//       return troupe::SagaPlan()
//           .Step("flight:" + trip.flight(), BookSeat(), CancelSeat(), absl::Seconds(10))
//           .Step("hotel:" + trip.hotel(), BookRoom(), CancelRoom(), absl::Seconds(10));
//     }
//   };
//
//   app.Virtual<Booking>("booking");
//
// A Trip starts `booking:ID`. The saga also accepts the messages of troupe/patterns/v1/saga.proto.
#ifndef TROUPE_DURABLE_ACTORS_PATTERNS_SAGA_H_
#define TROUPE_DURABLE_ACTORS_PATTERNS_SAGA_H_

#include <google/protobuf/message.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/durable_actor.h"
#include "troupe/internal/v1/patterns.pb.h"
#include "troupe/patterns/v1/saga.pb.h"

TROUPE_REPLY(troupe::patterns::v1::GetSagaStatus, troupe::patterns::v1::SagaStatus);
TROUPE_REPLY(troupe::patterns::v1::ResumeSaga, troupe::patterns::v1::SagaStatus);

namespace troupe {

using patterns::v1::GetSagaStatus;
using patterns::v1::ResumeSaga;
using patterns::v1::SagaStatus;

// The input and the plan together.
inline constexpr size_t kMaxSagaBytes = 512 << 10;
// A saga is suspended when a compensation has failed this often.
inline constexpr uint32_t kMaxCompensationAttempts = 3;

class SagaPlan {
 public:
  using Message = google::protobuf::Message;

  // Sends `action` to a durable actor. If that fails, it has changed nothing, and only the earlier steps are undone.
  // After a timeout, this step is undone too. The participant then handles `compensation` after `action`, which may
  // have failed, so a compensation must succeed when there is nothing to undo.
  SagaPlan& Step(std::string participant, const Message& action, const Message& compensation, Duration timeout);
  // A step that cannot be undone, such as the last. It has no timeout, since it could still take effect afterwards.
  SagaPlan& Step(std::string participant, const Message& action);
  // The same for an SDK's actor.
  SagaPlan& Step(std::string participant, const JsonMessage& action, const JsonMessage& compensation, Duration timeout);
  SagaPlan& Step(std::string participant, const JsonMessage& action);

 private:
  friend class SagaBase;

  google::protobuf::RepeatedPtrField<internal::v1::SagaState::Step> steps_;
};

// The part of Saga that does not depend on the type of its input.
class SagaBase : public DurableActor<internal::v1::SagaState> {
 public:
  SagaStatus Handle(const GetSagaStatus&, Context&) const { return state().status(); }
  absl::StatusOr<SagaStatus> Handle(const ResumeSaga& resume, Context& context);
  absl::Status Handle(const actor::v1::Response& response, Context& context);
  absl::Status Handle(const internal::v1::SagaTimer& timer, Context& context);

 protected:
  // A saga that has ended is deleted after this time, and can then be started again.
  virtual Duration Retention() const { return absl::InfiniteDuration(); }

  absl::StatusOr<SagaStatus> Start(const google::protobuf::Message& input, absl::StatusOr<SagaPlan> plan,
                                   Context& context);
  absl::StatusOr<SagaStatus> StartAgain(const google::protobuf::Message& input) const;

 private:
  using DurableActor::mutable_state;

  virtual absl::Status NotifyEnded(Context& context) = 0;

  absl::Status DoNextStep(Context& context);
  // Compensates this step, or else the nearest earlier one that has a compensation.
  absl::Status UndoFrom(uint32_t step, Context& context);
  absl::Status Compensate(Context& context);
  // The current action or compensation has had no effect.
  absl::Status OnFailure(const absl::Status& failure, Context& context);
  absl::Status End(SagaStatus::Phase phase, Context& context);

  const internal::v1::SagaState::Step& EnterStep(uint32_t step);
  absl::Status Request(const google::protobuf::Any& message, Duration timeout, Context& context);
  // Makes all earlier responses and timers obsolete.
  void RestartTimer(Duration delay, Context& context);
  void RecordError(const std::string& error);
  SagaStatus& mutable_status() { return *mutable_state().mutable_status(); }
};

template <typename Input>
class Saga : public SagaBase {
 public:
  using BuiltInHandler = Saga;
  using BuiltInMessages =
      MessageList<Input, GetSagaStatus, ResumeSaga, Internal<actor::v1::Response>, Internal<internal::v1::SagaTimer>>;

  using SagaBase::Handle;
  // Replies once the plan is committed. The same input again has no effect, and another one is rejected.
  absl::StatusOr<SagaStatus> Handle(const Input& input, Context& context) {
    return state().has_input() ? StartAgain(input) : Start(input, Plan(input, context), context);
  }

 protected:
  // The plan is stored, so a new version of this function does not affect sagas that have started. An error rejects
  // the input.
  virtual absl::StatusOr<SagaPlan> Plan(const Input& input, const Context& context) const = 0;
  // Runs in the turn that makes the saga COMPLETED or COMPENSATED.
  virtual void OnEnded(const Input&, const SagaStatus&, Context&) {}

 private:
  absl::Status NotifyEnded(Context& context) final {
    Input input;
    if (!state().input().UnpackTo(&input)) {
      return absl::FailedPreconditionError(
          absl::StrCat("the saga's stored input is not a valid ", input.GetTypeName()));
    }
    OnEnded(input, state().status(), context);
    return absl::OkStatus();
  }
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_PATTERNS_SAGA_H_
