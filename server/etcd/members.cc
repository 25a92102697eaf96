#include "server/etcd/members.h"

#include <optional>

#include "server/node/node.h"

namespace troupe::etcd {

// Only an actor can hold a name. `troupe actors` shows its type.
class EtcdMember : public Actor<EtcdMember> {};

namespace {

std::string EtcdMemberName(const std::string& node) { return "etcd@" + node; }

}  // namespace

absl::Status AnnounceEtcdMember(TroupeNode& node, const std::string& host_port) {
  return node.cluster().RegisterAs(host_port, EtcdMemberName(node.identity().name),
                                   node.system().Spawn<EtcdMember>(SpawnOptions{}));
}

etcdserverpb::MemberListResponse ListEtcdMembers(TroupeNode& node, bool tls) {
  const std::string scheme = tls ? "https://" : "http://";
  const ClusterMap map = node.map();
  etcdserverpb::MemberListResponse list;
  for (const ClusterMap::Node& each : map.nodes) {
    const std::optional<Directory::Holder> holder = node.cluster().Find(EtcdMemberName(each.name));
    if (!holder.has_value() || holder->node.id != each.id || holder->left || map.IsRemoved(each)) continue;
    etcdserverpb::Member& member = *list.add_members();
    member.set_id(each.number);
    member.set_name(each.name);
    member.add_peerurls(scheme + holder->node.address);
    member.add_clienturls(scheme + holder->type);
  }
  return list;
}

}  // namespace troupe::etcd
