// The permissions that are lists of grants, and where each of their three representations keeps them.
#ifndef TROUPE_KVSTORE_AUTH_PREFIX_KINDS_H_
#define TROUPE_KVSTORE_AUTH_PREFIX_KINDS_H_

#include <string>
#include <vector>

#include "kvstore/auth/policy.h"
#include "troupe/auth/v1/auth.pb.h"
#include "troupe/internal/v1/auth_rows.pb.h"

namespace troupe::auth {

struct PrefixKind {
  using List = google::protobuf::RepeatedPtrField<std::string>;
  using Row = internal::v1::RoleRow;

  const char* name;
  std::vector<std::string> Permissions::*in_policy;
  const List& (v1::Permissions::*in_message)() const;
  List* (v1::Permissions::*mutable_in_message)();
  // Both are null for a permission that is stored only in RoleRow.other_grants.
  const List& (Row::*in_row)() const;
  List* (Row::*mutable_in_row)();
};

inline constexpr PrefixKind kPrefixKinds[] = {
    {"read", &Permissions::read, &v1::Permissions::read, &v1::Permissions::mutable_read, &PrefixKind::Row::read,
     &PrefixKind::Row::mutable_read},
    {"write", &Permissions::write, &v1::Permissions::write, &v1::Permissions::mutable_write, &PrefixKind::Row::write,
     &PrefixKind::Row::mutable_write},
    {"call", &Permissions::call, &v1::Permissions::call, &v1::Permissions::mutable_call, &PrefixKind::Row::call,
     &PrefixKind::Row::mutable_call},
    {"publish", &Permissions::publish, &v1::Permissions::publish, &v1::Permissions::mutable_publish,
     &PrefixKind::Row::publish, &PrefixKind::Row::mutable_publish},
    {"subscribe", &Permissions::subscribe, &v1::Permissions::subscribe, &v1::Permissions::mutable_subscribe,
     &PrefixKind::Row::subscribe, &PrefixKind::Row::mutable_subscribe},
    {"pool", &Permissions::pool, &v1::Permissions::pool, &v1::Permissions::mutable_pool, &PrefixKind::Row::pool,
     &PrefixKind::Row::mutable_pool},
    {"host", &Permissions::host, &v1::Permissions::host, &v1::Permissions::mutable_host, &PrefixKind::Row::host,
     &PrefixKind::Row::mutable_host},
    {"manage", &Permissions::manage, &v1::Permissions::manage, &v1::Permissions::mutable_manage,
     &PrefixKind::Row::manage, &PrefixKind::Row::mutable_manage},
    {"inspect", &Permissions::inspect, &v1::Permissions::inspect, &v1::Permissions::mutable_inspect, nullptr, nullptr},
};

}  // namespace troupe::auth

#endif  // TROUPE_KVSTORE_AUTH_PREFIX_KINDS_H_
