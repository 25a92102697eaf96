#include "cluster/pubsub/acked_publication.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "proto/call_status.h"

namespace troupe::pubsub {
namespace {

constexpr uint32_t kDefaultAttempts = 5;
constexpr uint32_t kDefaultBackoffMs = 100;
constexpr Duration kMaxBackoff = absl::Seconds(5);

std::string PartyOf(const TopicInterest& interest) {
  if (!interest.filter.group().empty()) return "group " + interest.filter.group();
  if (!interest.filter.subscriber_id().empty()) return "subscriber " + interest.filter.subscriber_id();
  return absl::StrCat(interest.key.id, "@", interest.key.node);
}

}  // namespace

AckedPublication::AckedPublication(messaging::v1::PublishAckedRequest request) : request_(std::move(request)) {
  if (request_.max_attempts() == 0) request_.set_max_attempts(kDefaultAttempts);
  if (request_.backoff_ms() == 0) request_.set_backoff_ms(kDefaultBackoffMs);
}

std::vector<const TopicInterest*> AckedPublication::BeginAttempt(std::vector<const TopicInterest*> recipients) {
  ++attempts_;
  pending_.clear();
  std::erase_if(recipients, [this](const TopicInterest* each) { return acknowledged_.contains(PartyOf(*each)); });
  for (const TopicInterest* recipient : recipients) {
    const std::string& party = pending_[recipient->key] = PartyOf(*recipient);
    ++awaited_[party];
  }
  required_ = std::max(required_, acknowledged_.size() + awaited_.size());
  return recipients;
}

bool AckedPublication::Settle(const SubscriptionKey& key, const std::string& error) {
  const auto entry = pending_.extract(key);
  if (entry.empty() || !awaited_.contains(entry.mapped())) return false;
  const std::string& party = entry.mapped();
  if (error.empty()) {
    acknowledged_.insert(party);
  } else {
    failed_.insert(entry.key());
    last_error_ = error;
  }
  if (error.empty() || --awaited_[party] == 0) awaited_.erase(party);
  return awaited_.empty();
}

bool AckedPublication::FailNode(const std::string& node) {
  bool ended = false;
  auto next = pending_.lower_bound({node, 0});
  while (next != pending_.end() && next->first.node == node) {
    ended |= Settle((next++)->first, "lost contact with node " + node);
  }
  return ended;
}

std::optional<absl::StatusOr<messaging::v1::PublishAckedResponse>> AckedPublication::Result() const {
  if (required_ > 0 && acknowledged_.size() == required_) {
    messaging::v1::PublishAckedResponse response;
    response.set_acknowledged(static_cast<uint32_t>(required_));
    response.set_attempts(attempts_);
    return response;
  }
  if (attempts_ < request_.max_attempts()) return std::nullopt;
  const std::string tried = absl::StrCat(" in ", attempts_, attempts_ == 1 ? " attempt" : " attempts");
  if (required_ == 0) {
    return Undelivered(CallError::UNKNOWN_ACTOR,
                       absl::StrCat("found no subscriber for ", QuotedExcerpt(message().topic()), tried,
                                    "; start one, or allow more attempts"));
  }
  return WithCallError(
      absl::AbortedError(absl::StrCat(acknowledged_.size(), " of ", required_, " subscribers acknowledged the message",
                                      tried, ": ", last_error_)),
      CallError::APPLICATION, CallError::MAYBE_DELIVERED);
}

Duration AckedPublication::Backoff() const {
  Duration backoff = absl::Milliseconds(request_.backoff_ms());
  for (uint32_t i = 1; i < attempts_ && backoff < kMaxBackoff; ++i) backoff *= 2;
  return std::min(backoff, kMaxBackoff);
}

}  // namespace troupe::pubsub
