#include "durable/actors/patterns/projection.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "cluster/app/virtual_calls.h"

namespace troupe {
namespace {

using internal::v1::ProjectedView;

constexpr size_t kJournalsPerStep = 8;
constexpr Duration kReadRetryPause = absl::Seconds(1);
// A step that is this late may have become a dead letter, so the next event schedules another.
constexpr Duration kCatchUpOverdue = absl::Minutes(1);

uint32_t SourcesBehind(const ProjectedView& view) {
  return static_cast<uint32_t>(std::ranges::count_if(view.sources(), &ProjectedView::Source::behind));
}

bool NeedsJournals(const ProjectedView& view) { return view.error().empty() && SourcesBehind(view) > 0; }

}  // namespace

void Project(std::string projection, const actor::v1::Event& event, TurnContext& context) {
  internal::v1::ProjectEvent project;
  *project.mutable_event() = event;
  context.Send(std::move(projection), project);
}

EventOrigin ProjectionBase::OriginOf(const std::string& source, const actor::v1::Event& event) {
  return {.actor = source,
          .id = std::string(IdOfActor(source)),
          .sequence = event.sequence(),
          .time = absl::FromUnixMillis(event.time_ms())};
}

ProjectionStatus ProjectionBase::Handle(const RebuildProjection& rebuild, Context& context) {
  internal::v1::ProjectionState& projection = mutable_state();
  projection.clear_rebuild();
  projection.clear_rebuild_error();
  projection.mutable_rebuild()->mutable_next()->set_allow_truncated(rebuild.allow_truncated());
  projection.mutable_rebuild()->mutable_types()->Add(source_types_.begin(), source_types_.end());
  ScheduleCatchUp(absl::ZeroDuration(), context);
  return Status(context);
}

void ProjectionBase::Handle(const internal::v1::ProjectEvent& project, Context& context) {
  internal::v1::ProjectionState& projection = mutable_state();
  const std::string& source = context.sender();
  if (std::ranges::count(source_types_, TypeOfActor(source)) == 0 || !IsSource(source, context)) {
    return projection.set_ignored_events(projection.ignored_events() + 1);
  }
  const auto add_to = [&](ProjectedView& view) {
    ViewUpdater updater(view_type_, view);
    updater.AddEvent(source, project.event());
    std::move(updater).StoreInto(view);
  };
  add_to(*projection.mutable_current());
  if (projection.has_rebuild()) add_to(*projection.mutable_rebuild()->mutable_next());
  // Replacing the reminder with each event could postpone the step for ever.
  if (!IsCatchUpScheduled(context) && HasWork()) ScheduleCatchUp(absl::ZeroDuration(), context);
}

Task<> ProjectionBase::Handle(internal::v1::CatchUpProjection, Context& context) {
  internal::v1::ProjectionState& projection = mutable_state();
  absl::Status read;
  if (NeedsJournals(projection.current())) {
    read = co_await ReadJournals(*projection.mutable_current(), context);
  }
  // Also after an error, since a rebuild must be able to replace a view that cannot catch up.
  if (NeedsJournals(projection.rebuild().next())) {
    read.Update(co_await ReadJournals(*projection.mutable_rebuild()->mutable_next(), context));
  } else if (!projection.rebuild().types().empty()) {
    read.Update(co_await ListSources(*projection.mutable_rebuild(), context));
  }
  projection.set_read_error(std::string(read.message()));
  EndRebuildIfDone();
  projection.clear_catch_up_ms();
  if (HasWork()) ScheduleCatchUp(read.ok() ? absl::ZeroDuration() : kReadRetryPause, context);
}

ProjectionStatus ProjectionBase::Status(const Context& context) const {
  ProjectionStatus status;
  status.set_sources(state().current().sources_size());
  status.set_sources_behind(SourcesBehind(state().current()));
  status.set_truncated_events(state().current().truncated_events());
  status.set_ignored_events(state().ignored_events());
  status.set_error(state().current().error());
  status.set_rebuilding(state().has_rebuild());
  status.set_rebuild_error(state().rebuild_error());
  status.set_read_error(state().read_error());
  if (HasWork() && !IsCatchUpScheduled(context)) {
    status.set_read_error("the next step is overdue; if it has become a dead letter, replay it");
  }
  return status;
}

Task<absl::Status> ProjectionBase::ReadJournals(ProjectedView& view, Context& context) {
  // They run at once, so that together they take no longer than one may.
  std::vector<std::pair<std::string, Future<EventPage>>> reads;
  for (const ProjectedView::Source& source : view.sources()) {
    if (source.behind()) reads.emplace_back(source.actor(), context.ReadEvents(source.actor(), source.offset() + 1));
    if (reads.size() == kJournalsPerStep) break;
  }
  ViewUpdater updater(view_type_, view);
  absl::Status failure;
  for (auto& read : reads) {
    const absl::StatusOr<EventPage> page = co_await std::move(read.second);
    if (page.ok()) {
      updater.AddPage(read.first, *page);
    } else {
      failure = absl::UnavailableError(absl::StrCat("cannot read ", read.first, ": ", page.status().message()));
    }
  }
  std::move(updater).StoreInto(view);
  co_return failure;
}

Task<absl::Status> ProjectionBase::ListSources(internal::v1::ProjectionState::Rebuild& rebuild, Context& context) {
  const absl::StatusOr<ActorNamePage> page = co_await context.ListActors(*rebuild.types().rbegin(), rebuild.token());
  if (absl::IsInvalidArgument(page.status()) && !rebuild.token().empty()) {
    // A restore or recovery has changed the shards, so the listing begins again.
    rebuild.clear_token();
    co_return absl::OkStatus();
  }
  if (!page.ok()) co_return absl::UnavailableError(absl::StrCat("cannot list the sources: ", page.status().message()));
  ViewUpdater updater(view_type_, rebuild.next());
  for (const std::string& actor : page->actors) {
    if (IsSource(actor, context)) updater.MarkBehind(actor);
  }
  std::move(updater).StoreInto(*rebuild.mutable_next());
  rebuild.set_token(page->next_token);
  if (rebuild.token().empty()) rebuild.mutable_types()->RemoveLast();
  co_return absl::OkStatus();
}

void ProjectionBase::EndRebuildIfDone() {
  if (!state().has_rebuild()) return;
  internal::v1::ProjectionState& projection = mutable_state();
  ProjectedView& next = *projection.mutable_rebuild()->mutable_next();
  if (!next.error().empty()) {
    projection.set_rebuild_error(next.error());
  } else if (projection.rebuild().types().empty() && SourcesBehind(next) == 0) {
    next.clear_allow_truncated();
    projection.mutable_current()->Swap(&next);
  } else {
    return;
  }
  projection.clear_rebuild();
}

bool ProjectionBase::HasWork() const { return state().has_rebuild() || NeedsJournals(state().current()); }

bool ProjectionBase::IsCatchUpScheduled(const Context& context) const {
  return state().catch_up_ms() != 0 && context.Now() < absl::FromUnixMillis(state().catch_up_ms()) + kCatchUpOverdue;
}

void ProjectionBase::ScheduleCatchUp(Duration delay, Context& context) {
  mutable_state().set_catch_up_ms(absl::ToUnixMillis(context.Now() + delay));
  context.RemindAfter("catch-up", delay, internal::v1::CatchUpProjection());
}

}  // namespace troupe
