#include "cluster/app/actor_registry.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "actor/base/type_name.h"
#include "cluster/app/call_error.h"

namespace troupe {
namespace {

constexpr size_t kMaxActorNameBytes = 100;

bool IsActorName(const std::string& name) {
  return !name.empty() && name.size() <= kMaxActorNameBytes && std::ranges::all_of(name, [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '.' || c == '-';
  });
}

absl::Status NoSuchActor(const std::string& node, const std::string& name) {
  return absl::NotFoundError(absl::StrCat("no exposed actor is named ", QuotedExcerpt(name),
                                          node.empty() ? "" : " on node " + QuotedExcerpt(node)));
}

}  // namespace

absl::Status CheckVirtualName(const std::string& name) {
  const std::string_view id = IdOfActor(name);
  const auto is_control = [](char c) { return absl::ascii_iscntrl(static_cast<unsigned char>(c)); };
  if (IsVirtualName(name) && IsActorName(std::string(TypeOfActor(name))) && !id.empty() &&
      id.size() <= kMaxVirtualIdBytes && std::ranges::none_of(id, is_control) && IsUtf8(name)) {
    return absl::OkStatus();
  }
  return Undelivered(CallError::MALFORMED, absl::StrCat("invalid virtual actor ", QuotedExcerpt(name),
                                                        ": write TYPE:ID, where the ID has 1 to ", kMaxVirtualIdBytes,
                                                        " bytes of UTF-8 and no control characters"));
}

absl::Status ActorRegistry::CheckName(const std::string& name) {
  if (IsActorName(name)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("invalid actor name ", QuotedExcerpt(name), ": use 1 to ",
                                                 kMaxActorNameBytes, " characters from A-Z a-z 0-9 _ . -"));
}

absl::Status ActorRegistry::CheckRegistration(const std::string& name, const std::type_info& type) const {
  if (!catalog_.MessagesOf(type).empty()) return CheckName(name);
  return absl::FailedPreconditionError(absl::StrCat("the actor type ", TypeName(type),
                                                    " is not exposed: call App::Expose for it before the node starts"));
}

std::vector<std::string> ActorRegistry::Nodes() const {
  std::vector<std::string> names;
  for (const swim::Member& member : cluster_.Members()) {
    if (swim::IsActive(member.state)) names.push_back(member.node.name);
  }
  return names;
}

absl::StatusOr<Directory::Holder> ActorRegistry::Resolve(const std::string& node, const std::string& name) const {
  if (!IsActorName(name)) return NoSuchActor(node, name);
  std::optional<Directory::Holder> holder = cluster_.Find(node.empty() ? name : NameOnNode(node, name));
  if (!holder.has_value() || holder->type != kTypeName) return NoSuchActor(node, name);
  if (holder->reachable) return *std::move(holder);
  return absl::UnavailableError(
      absl::StrCat(name, " is on node ", holder->node.name, ", which is ", holder->restarted ? "restarting" : "dead"));
}

std::shared_ptr<LocalCell> ActorRegistry::FindLocal(const std::string& name) const {
  const absl::StatusOr<Directory::Holder> holder = Resolve(node(), name);
  return holder.ok() ? cluster_.system().Find(ActorId{holder->actor}) : nullptr;
}

absl::StatusOr<std::shared_ptr<Cell>> ActorRegistry::RefCellOf(const std::string& node, const std::string& name,
                                                               const RefEncoders& encoders) {
  if (virtual_calls_ != nullptr && node.empty() && IsVirtualName(name)) {
    if (absl::Status valid = CheckVirtualName(name); !valid.ok()) return valid;
    return cells_.OfVirtual(name, *virtual_calls_, system().executor(), encoders);
  }
  const absl::StatusOr<Directory::Holder> holder = Resolve(node, name);
  if (!holder.ok()) return holder.status();
  if (!holder->here) {
    return cells_.OfRemote(
        std::static_pointer_cast<RemoteCell>(cluster_.actors().CellOf(holder->node, holder->actor, name)), encoders);
  }
  std::shared_ptr<LocalCell> actor = system().Find(ActorId{holder->actor});
  if (actor == nullptr) return NoSuchActor(node, name);
  return cells_.OfLocal(actor, encoders);
}

}  // namespace troupe
