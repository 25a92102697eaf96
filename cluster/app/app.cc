#include "cluster/app/app.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"

namespace troupe {
namespace {

bool IsAppMetricName(const std::string& name) {
  const auto allowed = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  return !name.empty() && absl::ascii_isalpha(static_cast<unsigned char>(name[0])) &&
         std::ranges::all_of(name, allowed) && !name.starts_with("troupe_");
}

}  // namespace

absl::Status CheckVirtualOptions(const std::string& type, const VirtualOptions& options, bool durable) {
  const auto invalid = [&](const char* option, const std::string& rule) {
    return absl::InvalidArgumentError(absl::StrCat("the ", option, " of the actor type ", type, " must be ", rule));
  };
  constexpr Duration kZero = absl::ZeroDuration();
  constexpr Duration kShortest = absl::Milliseconds(1);
  const RetryPolicy& retry = options.retry;
  if (options.idle_timeout <= kZero) return invalid("idle timeout", "positive");
  if (options.turn_timeout < kShortest || options.turn_timeout > kMaxTurnTimeout) {
    return invalid("turn timeout", "between a millisecond and an hour");
  }
  if (retry.max_duration < kZero) return invalid("maximum retry duration", "positive, or zero for none");
  if (retry.initial_backoff < kShortest || retry.initial_backoff > kMaxRetryPause) {
    return invalid("initial backoff", "between a millisecond and an hour");
  }
  if (retry.max_backoff != kZero && (retry.max_backoff < kShortest || retry.max_backoff > kMaxRetryPause)) {
    return invalid("maximum backoff", "between a millisecond and an hour");
  }
  if (std::isnan(retry.backoff_multiplier) || retry.backoff_multiplier < 1) {
    return invalid("backoff multiplier", "at least 1");
  }
  if (options.inbox_capacity > kMaxInboxCapacity) {
    return invalid("inbox capacity", absl::StrCat("at most ", kMaxInboxCapacity));
  }
  if (options.inbox_capacity != 0 && !durable)
    return invalid("inbox capacity", "unset: only durable actors have inboxes");
  return absl::OkStatus();
}

App& App::OnStart(StartHook hook) {
  start_hooks_.push_back(std::move(hook));
  return *this;
}

App& App::Flag(std::string name, std::string* value, std::string help) {
  flags_.push_back({std::move(name), value, std::move(help)});
  return *this;
}

App& App::Gauge(std::string name, std::string help, std::function<double()> read) {
  metrics_.push_back({std::move(name), std::move(help), /*counter=*/false, std::move(read)});
  return *this;
}

App& App::Counter(std::string name, std::string help, std::function<double()> read) {
  metrics_.push_back({std::move(name), std::move(help), /*counter=*/true, std::move(read)});
  return *this;
}

absl::Status App::Validate() const {
  std::set<std::string> names;
  for (const NamedActor& actor : named_) {
    if (absl::Status valid = ActorRegistry::CheckName(actor.name); !valid.ok()) return valid;
    if (!names.insert(actor.name).second) return absl::InvalidArgumentError("two actors are named " + actor.name);
  }
  names.clear();
  for (const VirtualSpec& type : virtual_types_) {
    if (absl::Status valid = ActorRegistry::CheckName(type.name); !valid.ok()) return valid;
    if (!names.insert(type.name).second) return absl::InvalidArgumentError("two actor types are named " + type.name);
    if (absl::Status valid = CheckVirtualOptions(type.name, type.options, type.durable); !valid.ok()) return valid;
  }
  names.clear();
  for (const MetricSpec& metric : metrics_) {
    if (!IsAppMetricName(metric.name)) {
      return absl::InvalidArgumentError(
          absl::StrCat("invalid metric name ", QuotedExcerpt(metric.name),
                       ": use letters, digits and _, begin with a letter, and leave the prefix troupe_ to Troupe"));
    }
    if (!names.insert(metric.name).second) return absl::InvalidArgumentError("two metrics are named " + metric.name);
  }
  return absl::OkStatus();
}

}  // namespace troupe
