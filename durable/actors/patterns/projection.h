// A projection is a durable actor that maintains a view of the events of many event-sourced actors, its sources.
//
//   class Popularity : public troupe::Projection<Popularity, Counts, ItemAdded> {
//    public:
//     Popularity() : Projection({"cart"}) {}
//     static void Apply(Counts& counts, const ItemAdded& added, const troupe::EventOrigin&) {
//       ++(*counts.mutable_by_item())[added.item()];
//     }
//     absl::StatusOr<Counts> Handle(const GetCounts&, Context&) const { return view(); }
//   };
//
//   app.Virtual<Popularity, GetCounts>("popularity");
//
// A source calls troupe::Project("popularity:all", event, context) in its OnEmitted. Events are applied once, and in
// order for each source. Those of other types than the listed ones are skipped. The projection also accepts the
// messages of troupe/patterns/v1/projection.proto.
#ifndef TROUPE_DURABLE_ACTORS_PATTERNS_PROJECTION_H_
#define TROUPE_DURABLE_ACTORS_PATTERNS_PROJECTION_H_

#include <google/protobuf/message.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/patterns/view_updater.h"
#include "troupe/internal/v1/patterns.pb.h"
#include "troupe/patterns/v1/projection.pb.h"

TROUPE_REPLY(troupe::patterns::v1::GetProjectionStatus, troupe::patterns::v1::ProjectionStatus);
TROUPE_REPLY(troupe::patterns::v1::RebuildProjection, troupe::patterns::v1::ProjectionStatus);

namespace troupe {

using patterns::v1::GetProjectionStatus;
using patterns::v1::ProjectionStatus;
using patterns::v1::RebuildProjection;

struct EventOrigin {
  std::string actor;  // "cart:42"
  std::string id;     // "42"
  uint64_t sequence = 0;
  absl::Time time;
};

// Sends an emitted event to a projection, through the outbox.
void Project(std::string projection, const actor::v1::Event& event, TurnContext& context);

// The part of Projection that does not depend on its types.
class ProjectionBase : public DurableActor<internal::v1::ProjectionState> {
 public:
  using BuiltInHandler = ProjectionBase;
  using BuiltInMessages = MessageList<GetProjectionStatus, RebuildProjection, Internal<internal::v1::ProjectEvent>,
                                      Internal<internal::v1::CatchUpProjection>>;

  ProjectionStatus Handle(const GetProjectionStatus&, Context& context) const { return Status(context); }
  ProjectionStatus Handle(const RebuildProjection& rebuild, Context& context);
  void Handle(const internal::v1::ProjectEvent& project, Context& context);
  // One bounded step of filling gaps or rebuilding. It commits its progress, and schedules the next.
  Task<> Handle(internal::v1::CatchUpProjection, Context& context);

 protected:
  ProjectionBase(std::vector<std::string> source_types, ViewType view_type)
      : source_types_(std::move(source_types)), view_type_(view_type) {}

  // Override it to divide the actors of the source types among several projections.
  virtual bool IsSource(const std::string& /*actor*/, const Context&) const { return true; }

  static EventOrigin OriginOf(const std::string& source, const actor::v1::Event& event);

 private:
  using DurableActor::mutable_state;

  ProjectionStatus Status(const Context& context) const;
  Task<absl::Status> ReadJournals(internal::v1::ProjectedView& view, Context& context);
  Task<absl::Status> ListSources(internal::v1::ProjectionState::Rebuild& rebuild, Context& context);
  void EndRebuildIfDone();
  bool HasWork() const;
  bool IsCatchUpScheduled(const Context& context) const;
  void ScheduleCatchUp(Duration delay, Context& context);

  const std::vector<std::string> source_types_;
  const ViewType view_type_;
};

template <typename Derived, typename View, typename... Events>
class Projection : public ProjectionBase {
 protected:
  // kFailedPrecondition if the view has stopped, for example at a gap whose events were truncated.
  absl::StatusOr<View> view() const {
    View view;
    if (absl::Status unpacked = UnpackView(state().current(), view); !unpacked.ok()) return unpacked;
    return view;
  }

 private:
  friend Derived;

  explicit Projection(std::vector<std::string> source_types)
      : ProjectionBase(std::move(source_types), {View::default_instance(), &ApplyEvent}) {}

  static bool ApplyEvent(google::protobuf::Message& view, const std::string& source, const actor::v1::Event& event) {
    return (ApplyIfOfType<Events>(static_cast<View&>(view), source, event) && ...);
  }
  template <typename E>
  static bool ApplyIfOfType(View& view, const std::string& source, const actor::v1::Event& event) {
    if (event.type() != E::descriptor()->full_name()) return true;
    E parsed;
    if (!parsed.ParseFromString(event.protobuf())) return false;
    Derived::Apply(view, parsed, OriginOf(source, event));
    return true;
  }
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_PATTERNS_PROJECTION_H_
