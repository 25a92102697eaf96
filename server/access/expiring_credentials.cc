#include "server/access/expiring_credentials.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/health/health.h"

namespace troupe {
namespace {

constexpr absl::Duration kExpiryNotice = absl::Hours(30 * 24);
constexpr size_t kMaxNamedCredentials = 5;

// deploy/monitoring/alerts.yml names the subjects.
void WarnOfExpiry(Health& health, const std::string& subject, const std::string& credentials, const char* remedy) {
  if (credentials.empty()) {
    health.EndWarning(subject, absl::StrCat("no ", subject, " in use are about to expire"));
  } else {
    health.Warn(subject, {.summary = subject + " in use expire soon", .remedy = remedy, .details = credentials});
  }
}

}  // namespace

bool ExpiresSoon(absl::Time expires, absl::Duration lifetime, absl::Time now) {
  return expires - now <= kExpiryNotice && expires - now <= lifetime / 4;
}

void ExpiringCredentials::ReportTo(Health& health) {
  const MutexLock lock(mutex_);
  health_ = &health;
  Publish();
}

void ExpiringCredentials::Record(const Use& use, absl::Time now) {
  const bool expires_soon = ExpiresSoon(use.expires, use.lifetime, now);
  if (!expires_soon && empty_) return;
  const MutexLock lock(mutex_);
  if (Update(use, expires_soon, now)) Publish();
}

void ExpiringCredentials::Prune(absl::Time now) {
  const auto is_over = [now](const auto& entry) {
    return now > std::min(entry.second.expires, entry.second.last_used + kRememberFor);
  };
  const MutexLock lock(mutex_);
  if (std::erase_if(clients_, is_over) > 0) Publish();
}

bool ExpiringCredentials::Update(const Use& use, bool expires_soon, absl::Time now) {
  using State = Credential::State;
  const auto found = clients_.find(std::tuple(use.kind, use.user, use.address));
  if (found == clients_.end()) {
    if (!expires_soon || clients_.size() == kMaxClients) return false;
    clients_.emplace(Client(use.kind, use.user, use.address), Credential{use.expires, now});
    return true;
  }
  Credential& known = found->second;
  const Credential before = known;
  if (!expires_soon) {
    if (known.state == State::kInUse) known.state = State::kReplaced;
  } else if (known.state == State::kReplaced) {
    known = {use.expires, now, State::kInUseBesideNewer};
  } else if (use.expires <= known.expires) {
    known = {use.expires, now, known.state};
  }
  return known.state != before.state || known.expires != before.expires;
}

void ExpiringCredentials::Publish() {
  empty_ = clients_.empty();
  if (health_ == nullptr) return;
  WarnOfExpiry(*health_, "client certificates", Describe(Kind::kCertificate),
               "run `troupe certs DIR --renew --user=USER` or ask your CA, and give the clients the new files");
  WarnOfExpiry(*health_, "tokens", Describe(Kind::kToken),
               "run `troupe auth token create USER --ttl=DURATION`, and give the clients the new token");
}

std::string ExpiringCredentials::Describe(Kind kind) const {
  // By expiry and user, so that the most urgent come first, and a fleet with one credential is named once.
  std::map<std::pair<absl::Time, std::string>, std::vector<std::string>> credentials;
  for (const auto& [client, credential] : clients_) {
    const auto& [its_kind, user, address] = client;
    if (its_kind != kind || credential.state == Credential::State::kReplaced) continue;
    credentials[{credential.expires, user}].push_back(address);
  }
  std::vector<std::string> named;
  for (const auto& [credential, addresses] : credentials) {
    if (named.size() == kMaxNamedCredentials) {
      named.push_back(absl::StrCat("and ", credentials.size() - named.size(), " more"));
      break;
    }
    const auto& [expires, user] = credential;
    named.push_back(absl::StrCat(user, " at ", absl::FormatTime("%Y-%m-%d %H:%M UTC", expires, absl::UTCTimeZone()),
                                 ", used from ", addresses.front(), addresses.size() > 1 ? " and elsewhere" : ""));
  }
  return absl::StrJoin(named, "; ");
}

}  // namespace troupe
