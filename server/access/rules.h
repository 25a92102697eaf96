// The table of who may use which RPC and which HTTP route.
#ifndef TROUPE_SERVER_ACCESS_RULES_H_
#define TROUPE_SERVER_ACCESS_RULES_H_

#include <span>
#include <string_view>

namespace troupe {

struct AccessRule {
  enum class Who {
    kAnyone,
    kNode,
    kUser,
    kGranted,  // a user, for those keys, actors, topics or pools that its roles name
    kMonitor,
    kAdmin,
  };
  enum class Audit {
    kDenials,
    kAction,        // also each call, with its request and its outcome
    kOpaqueAction,  // the same without its request, which holds stored data
    kDataTransfer,  // like kOpaqueAction, for calls that come in large numbers
  };

  std::string_view operation;
  Who who = Who::kAdmin;
  Audit audit = Audit::kDenials;
};

std::span<const AccessRule> AccessRules();
// Null if the operation has no rule.
const AccessRule* FindAccessRule(std::string_view operation);

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_RULES_H_
