#include "server/etcd/members.h"

#include <optional>

#include "server/node/node.h"

namespace troupe::etcd {

// Only an actor can hold a name. `troupe actors` shows its type.
class EtcdMember : public Actor<EtcdMember> {};

namespace {

std::string EtcdMemberName(const std::string& node) { return "etcd@" + node; }

EtcdAddresses AddressesOfMember(TroupeNode& asked, const ClusterMap::Node& member) {
  const std::optional<Directory::Holder> holder = asked.cluster().Find(EtcdMemberName(member.name));
  if (!holder.has_value() || holder->node.id != member.id || holder->left) return member.etcd;
  // The registry's `type` field holds a network address here; see AnnounceEtcdMember.
  return {.client = holder->type, .peer = holder->node.address};
}

}  // namespace

absl::Status AnnounceEtcdMember(TroupeNode& node, const std::string& host_port) {
  // This stores a network address in the registry's `type` field, which usually names the actor's class. The registry
  // spreads that field to all nodes, so they can list this member without a quorum and without asking it.
  return node.cluster().RegisterAs(host_port, EtcdMemberName(node.identity().name),
                                   node.system().Spawn<EtcdMember>(SpawnOptions{}));
}

etcdserverpb::MemberListResponse ListEtcdMembers(TroupeNode& node, bool tls) {
  const std::string scheme = tls ? "https://" : "http://";
  const ClusterMap map = node.map();
  etcdserverpb::MemberListResponse list;
  for (const ClusterMap::Node& each : map.nodes) {
    const EtcdAddresses addresses = AddressesOfMember(node, each);
    if (addresses.client.empty() || each.removed()) continue;
    etcdserverpb::Member& member = *list.add_members();
    member.set_id(each.number);
    member.set_name(each.name);
    member.add_peerurls(scheme + addresses.peer);
    member.add_clienturls(scheme + addresses.client);
  }
  return list;
}

}  // namespace troupe::etcd
