// Who may use an RPC or an HTTP route, and what is audited. Each row of a table names its rule, and rules_test.cc lists
// them all.
#ifndef TROUPE_SERVER_ACCESS_RULES_H_
#define TROUPE_SERVER_ACCESS_RULES_H_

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

  // There is no default, so that a row without a rule does not compile.
  constexpr explicit AccessRule(Who callers, Audit audited = Audit::kDenials, bool owned = false)
      : who(callers), audit(audited), sets_owner(owned) {}
  bool operator==(const AccessRule&) const = default;

  Who who;
  Audit audit;
  bool sets_owner;  // the filter fills in the caller's name, and therefore applies to the administrator too
};

namespace allow {
inline constexpr AccessRule kAnyone(AccessRule::Who::kAnyone);
inline constexpr AccessRule kNode(AccessRule::Who::kNode);
inline constexpr AccessRule kUser(AccessRule::Who::kUser);
inline constexpr AccessRule kGranted(AccessRule::Who::kGranted);
inline constexpr AccessRule kGrantedAction(AccessRule::Who::kGranted, AccessRule::Audit::kAction);
inline constexpr AccessRule kOwner(AccessRule::Who::kGranted, AccessRule::Audit::kDenials, /*owned=*/true);
inline constexpr AccessRule kMonitor(AccessRule::Who::kMonitor);
inline constexpr AccessRule kAdmin(AccessRule::Who::kAdmin);
inline constexpr AccessRule kAdminAction(AccessRule::Who::kAdmin, AccessRule::Audit::kAction);
inline constexpr AccessRule kAdminOpaqueAction(AccessRule::Who::kAdmin, AccessRule::Audit::kOpaqueAction);
inline constexpr AccessRule kAdminDataTransfer(AccessRule::Who::kAdmin, AccessRule::Audit::kDataTransfer);
}  // namespace allow

struct GuardedOperation {
  std::string_view name;  // for the audit log: the path of an RPC, or a route such as "GET /metrics"
  AccessRule rule;
};

// Only an administrator learns that an RPC or a route does not exist.
constexpr GuardedOperation UnknownOperation(std::string_view name) { return {name, allow::kAdmin}; }

// A browser cannot set headers on a WebSocket, so this applies to its first frame and not to its handshake.
inline constexpr GuardedOperation kWebSocketHello{"GET /v1/rpc", allow::kUser};

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_RULES_H_
