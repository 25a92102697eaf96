// Which cron schedules a reminder may have before cluster version 11.
#ifndef TROUPE_DURABLE_ACTORS_SCHEDULE_FORMS_H_
#define TROUPE_DURABLE_ACTORS_SCHEDULE_FORMS_H_

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace troupe {

// For a valid schedule. Release 0.3 parses neither a nickname nor a step that follows a single value.
inline bool IsNewScheduleForm(absl::string_view schedule) {
  for (const absl::string_view item : absl::StrSplit(schedule, absl::ByAnyChar(" \t,"))) {
    if (absl::StrContains(item, '/') && item.find_first_of("*-") == absl::string_view::npos) return true;
  }
  return absl::StrContains(schedule, '@');
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_SCHEDULE_FORMS_H_
