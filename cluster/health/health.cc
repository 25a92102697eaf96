#include "cluster/health/health.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

std::string LineOf(const Problem& problem) {
  return absl::StrCat(problem.summary, problem.details.empty() ? "" : absl::StrCat(" (", problem.details, ")"),
                      problem.remedy.empty() ? "" : absl::StrCat("; ", problem.remedy));
}

}  // namespace

void Health::Report(Instant now, const std::string& subject, Problem problem, Duration lasts,
                    std::optional<LaterWarning> afterwards) {
  std::string line;
  {
    MutexLock lock(mutex_);
    auto [known, is_new] = problems_.try_emplace(subject);
    if (is_new || known->second.problem.summary != problem.summary) {
      known->second.began = now;
      line = LineOf(problem);
    }
    known->second.problem = std::move(problem);
    known->second.until = now + lasts;
    known->second.afterwards = std::move(afterwards);
    if (later_warnings_until_.erase(subject) > 0) warnings_.erase(subject);
  }
  if (line.empty()) return;
  LOG(WARNING) << line;
  events_.Add({.kind = NodeEvent::Kind::kProblem, .subject = subject, .text = std::move(line)});
}

bool Health::End(const std::string& subject, std::string_view words) {
  {
    MutexLock lock(mutex_);
    if (problems_.erase(subject) == 0) return false;
  }
  LOG(INFO) << words;
  events_.Add({.kind = NodeEvent::Kind::kOver, .subject = subject, .text = std::string(words)});
  return true;
}

void Health::Look(Instant now) {
  std::map<std::string, std::string> over;
  {
    MutexLock lock(mutex_);
    for (auto entry = problems_.begin(); entry != problems_.end();) {
      const auto& [subject, known] = *entry;
      if (now < known.until) {
        ++entry;
        continue;
      }
      over[subject] =
          absl::StrCat("over after ", absl::FormatDuration(absl::Trunc(now - known.began, absl::Seconds(1))), ": ",
                       known.problem.summary);
      if (known.afterwards.has_value()) {
        warnings_[subject] = known.afterwards->warning;
        later_warnings_until_[subject] = known.until + known.afterwards->lasts;
      }
      entry = problems_.erase(entry);
    }
    for (const auto& [subject, until] : later_warnings_until_) {
      if (now >= until) warnings_.erase(subject);
    }
    std::erase_if(later_warnings_until_, [now](const auto& entry) { return now >= entry.second; });
  }
  for (auto& [subject, words] : over) {
    LOG(INFO) << words;
    events_.Add({.kind = NodeEvent::Kind::kOver, .subject = subject, .text = std::move(words)});
  }
}

std::map<std::string, Problem> Health::Problems() const {
  MutexLock lock(mutex_);
  std::map<std::string, Problem> problems;
  for (const auto& [subject, known] : problems_) problems[subject] = known.problem;
  return problems;
}

void Health::ReportHungWorkers(Instant now, const std::string& node) {
  Report(now, absl::StrCat("workers of ", node),
         {.summary = absl::StrCat("the worker threads of node ", node, " hang, so it serves nothing"),
          .remedy = "restart the node; its log names the actors that hold the threads"},
         absl::Seconds(2));
}

void Health::Warn(const std::string& subject, Problem warning) {
  const std::string line = LineOf(warning);
  {
    MutexLock lock(mutex_);
    Problem& current = warnings_[subject];
    const bool changed = current.summary != warning.summary;
    current = std::move(warning);
    if (!changed) return;
  }
  LOG(WARNING) << line;
}

bool Health::EndWarning(const std::string& subject, std::string_view message) {
  {
    MutexLock lock(mutex_);
    if (warnings_.erase(subject) == 0) return false;
  }
  LOG(INFO) << message;
  return true;
}

std::map<std::string, Problem> Health::Warnings() const {
  MutexLock lock(mutex_);
  return warnings_;
}

}  // namespace troupe
