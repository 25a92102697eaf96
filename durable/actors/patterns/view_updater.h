// Applies events to a projection's view, each once and in the order of its source.
#ifndef TROUPE_DURABLE_ACTORS_PATTERNS_VIEW_UPDATER_H_
#define TROUPE_DURABLE_ACTORS_PATTERNS_VIEW_UPDATER_H_

#include <google/protobuf/message.h>

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/turn_context.h"
#include "troupe/internal/v1/patterns.pb.h"

namespace troupe {

// A view's type, erased.
struct ViewType {
  const google::protobuf::Message& prototype;
  // Returns false if the event cannot be parsed.
  bool (*apply)(google::protobuf::Message& view, const std::string& source, const actor::v1::Event& event);
};

// Fails if the view has stopped, or has another type than `into`.
absl::Status UnpackView(const internal::v1::ProjectedView& stored, google::protobuf::Message& into);

// Works on a copy. After the first error, it ignores all calls.
class ViewUpdater {
 public:
  ViewUpdater(const ViewType& type, const internal::v1::ProjectedView& stored);

  // Skips a duplicate. After a gap, the source is behind.
  void AddEvent(const std::string& source, const actor::v1::Event& event);
  // The page was read from the source's offset on.
  void AddPage(const std::string& source, const EventPage& page);
  void MarkBehind(const std::string& source);

  // Stores the changes, or else only the error, which stops the view.
  void StoreInto(internal::v1::ProjectedView& stored) &&;

 private:
  using Source = internal::v1::ProjectedView::Source;

  Source& FindOrAdd(const std::string& actor);
  void Apply(Source& source, const actor::v1::Event& event);

  const ViewType type_;
  internal::v1::ProjectedView updated_;
  const std::unique_ptr<google::protobuf::Message> view_;
  std::string error_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_PATTERNS_VIEW_UPDATER_H_
