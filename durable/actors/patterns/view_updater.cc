#include "durable/actors/patterns/view_updater.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"

namespace troupe {

absl::Status UnpackView(const internal::v1::ProjectedView& stored, google::protobuf::Message& into) {
  if (!stored.error().empty()) return absl::FailedPreconditionError(stored.error());
  if (!stored.has_view() || stored.view().UnpackTo(&into)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the stored view is not a valid ", into.GetTypeName(), "; send RebuildProjection"));
}

ViewUpdater::ViewUpdater(const ViewType& type, const internal::v1::ProjectedView& stored)
    : type_(type), updated_(stored), view_(type.prototype.New()), error_(UnpackView(stored, *view_).message()) {}

void ViewUpdater::AddEvent(const std::string& source, const actor::v1::Event& event) {
  if (!error_.empty()) return;
  Source& found = FindOrAdd(source);
  if (event.sequence() <= found.offset()) return;
  // The offset may be among the skipped numbers, if a recovery has lost events that this view had applied.
  if (event.sequence() - event.skipped() <= found.offset() + 1) return Apply(found, event);
  found.set_behind(true);
}

void ViewUpdater::AddPage(const std::string& source, const EventPage& page) {
  if (!error_.empty()) return;
  Source& found = FindOrAdd(source);
  found.set_offset(std::max(found.offset(), page.deleted));
  if (const uint64_t missed = UsedBetween(page.gaps, found.offset() + 1, page.first); missed > 0) {
    const uint64_t last_missed = SequenceAt(page.gaps, PositionOf(page.gaps, page.first) - 1);
    if (!updated_.allow_truncated()) {
      error_ = absl::StrCat("events ", SequenceAfter(page.gaps, found.offset()), " to ", last_missed, " of ", source,
                            " were truncated; to do without them, send RebuildProjection with allow_truncated");
      return;
    }
    updated_.set_truncated_events(updated_.truncated_events() + missed);
    found.set_offset(last_missed);
  }
  for (const actor::v1::Event& event : page.events) AddEvent(source, event);
  found.set_behind(found.offset() < page.last);
}

void ViewUpdater::MarkBehind(const std::string& source) { FindOrAdd(source).set_behind(true); }

void ViewUpdater::StoreInto(internal::v1::ProjectedView& stored) && {
  if (error_.empty()) {
    (void)updated_.mutable_view()->PackFrom(*view_);
    if (updated_.ByteSizeLong() <= kMaxViewBytes) {
      stored = std::move(updated_);
      return;
    }
    error_ =
        absl::StrCat("the view and the offsets of its ", updated_.sources_size(), " sources exceed ", kMaxViewBytes,
                     " bytes; shrink the view or divide the sources among several projections, and send "
                     "RebuildProjection");
  }
  stored.set_error(error_);
}

ViewUpdater::Source& ViewUpdater::FindOrAdd(const std::string& actor) {
  auto& sources = *updated_.mutable_sources();
  const auto before = [&actor](const Source& source) { return source.actor() < actor; };
  const auto at = static_cast<int>(std::partition_point(sources.begin(), sources.end(), before) - sources.begin());
  if (at == sources.size() || sources[at].actor() != actor) {
    sources.Add()->set_actor(actor);
    std::rotate(sources.pointer_begin() + at, sources.pointer_end() - 1, sources.pointer_end());
  }
  return sources[at];
}

void ViewUpdater::Apply(Source& source, const actor::v1::Event& event) {
  std::string problem;
  // A failed turn would block the inbox during its retries, and in the end the outboxes of all sources.
  try {
    if (!type_.apply(*view_, source.actor(), event)) problem = "is not a valid " + event.type();
  } catch (const std::exception& exception) {
    problem = "made Apply throw " + QuotedExcerpt(exception.what());
  }
  if (problem.empty()) return source.set_offset(event.sequence());
  error_ = absl::StrCat("event ", event.sequence(), " of ", source.actor(), " ", problem,
                        "; correct the program, and send RebuildProjection");
}

}  // namespace troupe
