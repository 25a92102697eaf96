// Cron schedules with five fields: minute, hour, day of month, month, day of week. Pure: the zone's rules are a
// parameter.
//
//   absl::StatusOr<CronSchedule> schedule = CronSchedule::Parse("30 2 * * MON-FRI");
//   absl::Time next = schedule->Next(now, absl::UTCTimeZone());
//
// A field is a list, with commas, of `*`, numbers, and ranges `a-b`; a star or a range may have a step: `*/15`,
// `8-18/2`. `N/S` steps from N to the end of the field, which for days of the week is Saturday; it does not count as
// beginning with `*`. Months and days of the week have English names of three letters, in any case. Sunday is 0 and 7.
//
// In place of the fields, a schedule may be a nickname, in any case: @yearly, @annually, @monthly, @weekly (on Sunday),
// @daily, @midnight or @hourly.
//
// Days follow the rule of Vixie's cron: if both day fields are restricted, a day needs to match only one of them (`0 0
// 13 * FRI` is every 13th and every Friday). A field that begins with `*` counts as not restricted; a day must then
// match both fields.
//
// When the clocks change:
//   - A schedule whose minute or hour field begins with `*` follows real time: a time that the clock skips does not
//     tick, and a time that it shows twice ticks twice. `*/10 * * * *` ticks every ten minutes on such days too.
//   - Any other schedule names times of the day, and each ticks once: a skipped time at the moment of the jump (several
//     skipped times share one tick), a time that is shown twice when it is shown first.
#ifndef TROUPE_ACTOR_TIMERS_CRON_H_
#define TROUPE_ACTOR_TIMERS_CRON_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"

namespace troupe {

class CronSchedule {
 public:
  // The text has at most 256 bytes. Fails with kInvalidArgument, which names the field and its mistake, also for a
  // schedule that no day matches, such as the 30th of February.
  static absl::StatusOr<CronSchedule> Parse(std::string_view text);

  // The first matching time later than `after`. InfiniteFuture past the year 9999.
  absl::Time Next(absl::Time after, absl::TimeZone zone) const;

 private:
  CronSchedule() = default;

  bool DayMatches(absl::CivilDay day) const;
  absl::CivilMinute FirstFrom(absl::CivilMinute from) const;
  absl::Time NextByTimeOfDay(absl::Time after, absl::TimeZone zone) const;
  absl::Time NextByRealTime(absl::Time after, absl::TimeZone zone) const;

  // Each field is a set of values, with one bit for each value.
  uint64_t minutes_ = 0;
  uint64_t hours_ = 0;
  uint64_t days_of_month_ = 0;
  uint64_t months_ = 0;
  uint64_t days_of_week_ = 0;  // Sunday is 0
  bool either_day_ = false;    // both day fields are restricted
  bool follows_real_time_ = false;
};

// Decides when a timer that follows a schedule ticks, by a clock that may jump or be read late:
//   - Ticks missed during a stall or a jump ahead are made up for by one tick.
//   - A time that has ticked does not tick again if the clock is set back by three hours or less. If it is set back
//     further, the clock was wrong before, and the schedule begins anew from the time that the clock now shows.
// Pure.
class CronClock {
 public:
  // The first tick is the first matching time after `now`.
  CronClock(const CronSchedule& schedule, absl::TimeZone zone, absl::Time now);

  // To be called when the time from Wait has passed; returns whether the timer ticks at `now`.
  bool Tick(absl::Time now);
  // The time until the next call of Tick: one minute at most, so that a clock that jumps ahead is noticed.
  absl::Duration Wait(absl::Time now) const;

 private:
  void Follow(absl::Time last);

  const CronSchedule schedule_;
  const absl::TimeZone zone_;
  absl::Time last_;  // the time of the last tick, or the beginning
  absl::Time due_;
};

// A zone of the system's time zone database by its name ("Europe/Berlin"; "UTC" is always there). Fails with kNotFound
// if there is no such zone. Reads a file the first time.
absl::StatusOr<absl::TimeZone> FindTimeZone(std::string_view name);

}  // namespace troupe

#endif  // TROUPE_ACTOR_TIMERS_CRON_H_
