#include "durable/actors/activation/reminders.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/timers/cron.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

using ReminderList = google::protobuf::RepeatedPtrField<pb::ActorReminder>;

// Missed ticks of a schedule are counted one by one, up to this.
constexpr uint64_t kMaxCountedTicks = 1000;

bool IsSameCronReminder(const pb::ActorReminder& a, const pb::ActorReminder& b) {
  return !a.cron().empty() && a.cron() == b.cron() && a.zone() == b.zone() &&
         a.call().SerializeAsString() == b.call().SerializeAsString();
}

// Gives the names that were set anew or cancelled.
std::vector<std::string> ChangeReminders(ReminderList& reminders, const ReminderList& changes) {
  std::vector<std::string> changed;
  for (const pb::ActorReminder& change : changes) {
    const auto old = std::ranges::find(reminders, change.name(), &pb::ActorReminder::name);
    if (old != reminders.end() && IsSameCronReminder(*old, change)) continue;
    if (old != reminders.end()) reminders.erase(old);
    if (change.has_call()) *reminders.Add() = change;
    changed.push_back(change.name());
  }
  return changed;
}

size_t BytesOfReminders(const ReminderList& reminders) {
  size_t bytes = 0;
  for (const pb::ActorReminder& reminder : reminders) bytes += reminder.ByteSizeLong();
  return bytes;
}

// Moves a repeating reminder to its first time after now, and gives the number of its ticks that were due.
uint64_t Reschedule(pb::ActorReminder& reminder, const ActorTime& now) {
  if (reminder.interval_ms() > 0) {
    const int64_t ticks = (now.wall_ms - reminder.due_ms()) / reminder.interval_ms() + 1;
    reminder.set_due_ms(reminder.due_ms() + ticks * reminder.interval_ms());
    return static_cast<uint64_t>(ticks);
  }
  const absl::StatusOr<CronSchedule> schedule = CronSchedule::Parse(reminder.cron());
  const absl::StatusOr<absl::TimeZone> zone = FindTimeZone(reminder.zone());
  const int64_t first_ms = IsUnschedulable(reminder) ? reminder.postponement().since_ms() : reminder.due_ms();
  if (!schedule.ok() || !zone.ok()) {
    reminder.set_due_ms(now.After(absl::Minutes(1)));
    pb::ActorReminder::Postponement& postponement = *reminder.mutable_postponement();
    postponement.set_error(zone.ok() ? "invalid schedule" : std::string(zone.status().message()));
    postponement.set_since_ms(first_ms);
    postponement.set_until_ms(reminder.due_ms());
    LOG_EVERY_N(ERROR, 100) << "the reminder " << QuotedExcerpt(reminder.name())
                            << " is postponed by a minute: " << postponement.error();
    return 0;
  }
  reminder.clear_postponement();
  const absl::Time wall = absl::FromUnixMillis(now.wall_ms);
  uint64_t ticks = 0;
  for (absl::Time tick = absl::FromUnixMillis(first_ms); tick <= wall && ticks <= kMaxCountedTicks; ++ticks) {
    tick = schedule->Next(tick, *zone);
  }
  reminder.set_due_ms(absl::ToUnixMillis(schedule->Next(wall, *zone)));
  return ticks;
}

}  // namespace

absl::Status CheckReminders(const ActorRecord& record, const Inbox& inbox, const pb::TurnResult& turn,
                            bool for_client) {
  if (std::ranges::none_of(turn.reminders(), &pb::ActorReminder::has_call)) return absl::OkStatus();
  if (absl::Status admitted = inbox.AdmitTicks(for_client); !admitted.ok()) return admitted;
  ReminderList after = record.head().reminders();
  ChangeReminders(after, turn.reminders());
  const size_t bytes = BytesOfReminders(after);
  if (std::cmp_less_equal(after.size(), kMaxReminders) && bytes <= kMaxReminderBytes) return absl::OkStatus();
  return CallFailure(CallError::TOO_LARGE, CallError::DELIVERED,
                     absl::StrCat(record.name(), " would have ", after.size(), " reminders with ", bytes,
                                  " bytes, and the limits are ", kMaxReminders, " and ", kMaxReminderBytes));
}

void MakeSpaceForReminders(ActorRecord& record, Inbox& inbox, const pb::TurnResult& turn, const ActorTime& now) {
  if (turn.reminders().empty() || record.commits().full()) return;
  const ReminderList& set = record.head().reminders();
  if (std::cmp_greater(set.size() + turn.reminders_size(), kMaxReminders) ||
      BytesOfReminders(set) + BytesOfReminders(turn.reminders()) > kMaxReminderBytes) {
    FireReminders(record, inbox, now.wall_ms, now);
  }
}

void UpdateReminders(ActorRecord& record, Inbox& inbox, const pb::TurnResult& turn) {
  if (turn.reminders().empty()) return;
  ReminderList& reminders = *record.mutable_head().mutable_reminders();
  for (const std::string& name : ChangeReminders(reminders, turn.reminders())) inbox.RemoveTicks(name);
}

void FireReminders(ActorRecord& record, Inbox& inbox, int64_t due_by_ms, const ActorTime& now) {
  // A tick adds data, since the turn that takes it from the inbox is committed even on a full disk.
  const auto fires = [&](const pb::ActorReminder& reminder) {
    return reminder.due_ms() <= std::min(due_by_ms, now.wall_ms) &&
           record.AdmitChange(!record.MayUseDiskReserve(reminder.call())).ok();
  };
  if (std::ranges::none_of(record.head().reminders(), fires)) return;
  ReminderList& reminders = *record.mutable_head().mutable_reminders();
  std::multimap<int64_t, pb::QueuedMessage> ticks_by_time;
  for (auto reminder = reminders.begin(); reminder != reminders.end();) {
    if (!fires(*reminder)) {
      ++reminder;
      continue;
    }
    const int64_t due_ms = reminder->due_ms();
    const bool repeats = Repeats(*reminder);
    const uint64_t ticks = repeats ? Reschedule(*reminder, now) : 1;
    reminder->set_missed_ticks(reminder->missed_ticks() + ticks);
    if (ticks > 0 && (!repeats || !inbox.HasTick(reminder->name()))) {
      pb::QueuedMessage tick;
      *tick.mutable_call() = reminder->call();
      tick.set_sent_ms(now.wall_ms);
      tick.set_reminder(reminder->name());
      tick.set_missed_ticks(reminder->missed_ticks() - 1);
      reminder->clear_missed_ticks();
      ticks_by_time.emplace(due_ms, std::move(tick));
      ++record.stats().reminders;
    }
    reminder = repeats ? std::next(reminder) : reminders.erase(reminder);
  }
  for (auto& [due_ms, tick] : ticks_by_time) inbox.AddTick(std::move(tick));
}

int64_t NextReminder(const pb::ActorHead& head) {
  const auto first = std::ranges::min_element(head.reminders(), {}, &pb::ActorReminder::due_ms);
  return first == head.reminders().end() ? 0 : first->due_ms();
}

}  // namespace troupe::durable
