#include "apps/certs/certs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/certs/issuer.h"
#include "apps/certs/names.h"
#include "apps/certs/output_directory.h"

namespace troupe::certs {
namespace {

constexpr mode_t kKeyMode = 0600;
constexpr mode_t kCertificateMode = 0644;
constexpr absl::Duration kDueWithin = absl::Hours(30 * 24);

template <typename... Parts>
absl::Status Refusal(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

absl::Time ExpiryOf(const KeyPair& pair) { return TimeOf(X509_get0_notAfter(pair.certificate.get())); }

bool KeyMatches(const KeyPair& pair) { return X509_check_private_key(pair.certificate.get(), pair.key.get()) == 1; }

// Decides which files a request needs, and holds their content until all is known to be right.
class IssuePlan {
 public:
  IssuePlan(const OutputDirectory& directory, uint64_t days, absl::Time now)
      : directory_(directory), days_(days), now_(now) {}

  // Must come first.
  absl::Status AddCa() {
    absl::StatusOr<KeyPair> pair = Load(kCaName);
    if (!pair.ok()) return pair.status();
    ca_ = *std::move(pair);
    const std::string path = directory_.PathOf("ca.crt");
    if (ca_.certificate == nullptr) {
      const Profile profile = {CertKind::kCa, kCaName, {}, now_, now_ + absl::Hours(24 * kMaxDays)};
      return Create(profile, ca_, CertAction::kCreated);
    }
    if (ca_.key == nullptr) return Refusal(path, " has no ca.key beside it; put that back, or use a new directory");
    if (!KeyMatches(ca_)) return Refusal("ca.key does not belong to the first certificate in ", path);
    if (KindOf(*ca_.certificate) != CertKind::kCa) return Refusal(path, " is not the certificate of a CA");
    if (ExpiryOf(ca_) <= now_) return Refusal(path, " has expired; create a new CA in a new directory");
    Report(kCaName, CertKind::kCa, CertAction::kKept, ca_);
    return absl::OkStatus();
  }

  absl::Status Add(const std::string& name, CertKind kind, std::vector<std::string> hosts, bool renew) {
    absl::StatusOr<KeyPair> pair = Load(name);
    if (!pair.ok()) return pair.status();
    Profile profile = {kind, name, std::move(hosts), now_, NewExpiry()};
    if (pair->certificate == nullptr) return Create(profile, *pair, CertAction::kCreated);

    const std::string path = directory_.PathOf(name + ".crt");
    if (KindOf(*pair->certificate) != kind) {
      return Refusal(path, " exists, and is not a ", kind == CertKind::kNode ? "node" : "user",
                     "'s certificate; choose another name");
    }
    if (renew) {
      for (const std::string& host : pem::HostsOf(*pair->certificate)) {
        if (std::ranges::find(profile.hosts, host) == profile.hosts.end()) profile.hosts.push_back(host);
      }
      // A CA is replaced when a key has leaked. The certificate is written last, so a repeated run also gets here.
      if (!IsFromThisCa(*pair)) pair->key = nullptr;
      return Create(profile, *pair, CertAction::kRenewed);
    }
    if (const std::optional<std::string> defect = DefectOf(*pair, profile)) {
      return Refusal(path, " ", *defect, "; to replace it, run the command with --renew",
                     name == kAdminName ? " --user=admin" : "");
    }
    Report(name, kind, CertAction::kKept, *pair);
    return absl::OkStatus();
  }

  // Whether the certificate expires soon, and a renewal would extend it without changing its key.
  bool IsDue(const std::string& name) const {
    const absl::StatusOr<KeyPair> pair = Load(name);
    if (!pair.ok() || pair->certificate == nullptr || pair->key == nullptr) return false;
    return IsFromThisCa(*pair) && KeyMatches(*pair) && ExpiryOf(*pair) < std::min(now_ + kDueWithin, NewExpiry());
  }

  absl::StatusOr<std::vector<Entry>> Commit() {
    for (const File& file : files_) {
      if (absl::Status written = directory_.Write(file.name, file.text, file.mode); !written.ok()) return written;
    }
    return std::move(entries_);
  }

 private:
  struct File {
    std::string name, text;
    mode_t mode;
  };

  absl::Time NewExpiry() const { return std::min(now_ + absl::Hours(24 * days_), ExpiryOf(ca_)); }

  // A member is null if its file does not exist.
  absl::StatusOr<KeyPair> Load(const std::string& name) const {
    KeyPair pair;
    const auto key = directory_.Read(name + ".key");
    if (!key.ok()) return key.status();
    if (key->has_value()) {
      pair.key = pem::ParseKey(**key);
      if (pair.key == nullptr) {
        return Refusal(directory_.PathOf(name + ".key"), " holds no unencrypted key in PEM format; move it away");
      }
    }
    const auto certificate = directory_.Read(name + ".crt");
    if (!certificate.ok()) return certificate.status();
    if (certificate->has_value()) {
      absl::StatusOr<std::vector<pem::Certificate>> chain = pem::ParseCertificates(**certificate);
      if (!chain.ok()) {
        return Refusal(directory_.PathOf(name + ".crt"), " ", chain.status().message(), "; move it away");
      }
      pair.certificate = std::move(chain->front());
    }
    return pair;
  }

  bool IsFromThisCa(const KeyPair& pair) const { return X509_verify(pair.certificate.get(), ca_.key.get()) == 1; }

  // Why an existing certificate cannot stand for the one that was asked for. Its key may have been moved to its owner.
  std::optional<std::string> DefectOf(const KeyPair& pair, const Profile& profile) const {
    if (!IsFromThisCa(pair)) return "is from another CA";
    if (pair.key != nullptr && !KeyMatches(pair)) return "does not belong to its key";
    if (ExpiryOf(pair) <= now_) return "has expired";
    const std::vector<std::string> valid_for = pem::HostsOf(*pair.certificate);
    for (const std::string& host : profile.hosts) {
      if (std::ranges::find(valid_for, host) == valid_for.end()) return absl::StrCat("is not valid for ", host);
    }
    return std::nullopt;
  }

  absl::Status Create(const Profile& profile, KeyPair& pair, CertAction action) {
    if (pair.key == nullptr) {
      absl::StatusOr<pem::Key> key = GenerateKey();
      if (!key.ok()) return key.status();
      pair.key = *std::move(key);
      files_.push_back({profile.name + ".key", ToPem(*pair.key), kKeyMode});
    }
    absl::StatusOr<pem::Certificate> certificate =
        Sign(profile, *pair.key, profile.kind == CertKind::kCa ? nullptr : &ca_);
    if (!certificate.ok()) return certificate.status();
    pair.certificate = *std::move(certificate);
    files_.push_back({profile.name + ".crt", ToPem(*pair.certificate), kCertificateMode});
    Report(profile.name, profile.kind, action, pair);
    return absl::OkStatus();
  }

  void Report(const std::string& name, CertKind kind, CertAction action, const KeyPair& pair) {
    entries_.push_back({name, kind, action, directory_.PathOf(name + ".crt"), directory_.PathOf(name + ".key"),
                        ExpiryOf(pair), pem::HostsOf(*pair.certificate)});
  }

  const OutputDirectory& directory_;
  const uint64_t days_;
  const absl::Time now_;
  KeyPair ca_;
  std::vector<File> files_;
  std::vector<Entry> entries_;
};

}  // namespace

absl::StatusOr<std::vector<Entry>> Issue(const Request& request, absl::Time now) {
  if (absl::Status valid = CheckRequest(request); !valid.ok()) return valid;
  OutputDirectory directory(request.directory);
  if (absl::Status opened = directory.Open(); !opened.ok()) return opened;
  IssuePlan plan(directory, request.days, now);
  absl::Status status = plan.AddCa();
  for (const std::string& node : request.nodes) {
    if (status.ok()) status = plan.Add(node, CertKind::kNode, *HostsFor(node, request.hosts), request.renew);
  }
  if (!status.ok()) return status;
  // It was created with the nodes' certificates without being named, so it is easily forgotten.
  const bool renew_admin = std::ranges::count(request.users, kAdminName) > 0 ||
                           (request.renew && !request.nodes.empty() && plan.IsDue(kAdminName));
  status = plan.Add(kAdminName, CertKind::kUser, {}, renew_admin);
  for (const std::string& user : request.users) {
    if (status.ok() && user != kAdminName) status = plan.Add(user, CertKind::kUser, {}, request.renew);
  }
  if (!status.ok()) return status;
  return plan.Commit();
}

}  // namespace troupe::certs
