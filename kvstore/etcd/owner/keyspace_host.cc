#include "kvstore/etcd/owner/keyspace_host.h"

#include <algorithm>
#include <utility>

#include "cluster/health/capacity.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/etcd/owner/keyspace_finder.h"
#include "kvstore/etcd/owner/keyspace_owner.h"
#include "kvstore/etcd/owner/page_server.h"

namespace troupe::etcd {
namespace {

constexpr size_t kMailboxCapacity = 4 * OwnerCore::kMaxWaiting;
constexpr size_t kMaxPollsPerShard = 4096;
constexpr size_t kMaxBytesReadInTurn = 64 << 10;
// Roughly what a waiting request takes besides its payload.
constexpr size_t kRequestOverheadBytes = 512;
constexpr Capacity kEtcdWriteBytes{.what = "queued writes of all keyspaces",
                                   .remedy = "send fewer etcd writes at once, or raise --memory"};

template <typename Call>
absl::Status ParseCall(const std::string& payload, const ShardMap& map, ShardId shard, Call& call) {
  if (!call.ParseFromString(payload)) return absl::InvalidArgumentError("the call for a keyspace is malformed");
  if (absl::Status valid = CheckKeyspaceName(call.keyspace()); !valid.ok()) return valid;
  return map.ShardOf(RowKeys(call.keyspace()).Head()) == shard ? absl::OkStatus() : NotOwner();
}

}  // namespace

KeyspaceHost::KeyspaceHost(Cluster& cluster, Router& router, Disk disk, Random random, const OwnerOptions& options)
    : cluster_(cluster),
      router_(router),
      disk_(disk),
      options_(options),
      write_memory_(router.budget().read_bytes),
      renewal_memory_(router.budget().read_bytes / 4),
      random_(random) {}

bool KeyspaceHost::Leads(ShardId shard, raft::Term term) const {
  return shards_.contains(shard) && shards_.at(shard).term == term;
}

// An owner must start without a request, to expire leases.
// The heads that the scan misses, because they are not applied yet, come to OnSystemRowWritten.
void KeyspaceHost::OnLeadershipGained(ShardId shard, SlotRange, raft::Term term) {
  OnLeadershipLost(shard);
  {
    MutexLock lock(mutex_);
    shards_[shard].term = term;
  }
  const auto wanted = [this, shard, term] {
    MutexLock lock(mutex_);
    return Leads(shard, term);
  };
  const auto found = [this, shard, term](const std::string& keyspace) {
    MutexLock lock(mutex_);
    if (Leads(shard, term)) Host(shard, keyspace);
  };
  cluster_.system().Spawn<KeyspaceFinder>(disk_).Tell(FindKeyspaces{shard, wanted, found});
}

void KeyspaceHost::OnLeadershipLost(ShardId shard) {
  ReleasableMutexLock lock(mutex_);
  const auto lost = shards_.extract(shard);
  lock.Unlock();
  if (lost.empty()) return;
  for (const auto& [name, keyspace] : lost.mapped().keyspaces) keyspace.owner.Tell(ResignKeyspace{});
}

void KeyspaceHost::OnClockJumped(ShardId shard) {
  MutexLock lock(mutex_);
  if (!shards_.contains(shard)) return;
  for (const auto& [name, keyspace] : shards_.at(shard).keyspaces) keyspace.owner.Tell(ShardClockJumped{});
}

KeyspaceHost::HostedKeyspace& KeyspaceHost::Host(ShardId shard, const std::string& keyspace) {
  HostedShard& led = shards_.at(shard);
  HostedKeyspace& hosted = led.keyspaces[keyspace];
  if (hosted.owner.alive()) return hosted;
  hosted.owner = cluster_.system().Spawn<KeyspaceOwner>(
      SpawnOptions{.mailbox_capacity = kMailboxCapacity},
      KeyspaceAssignment{
          .cluster = cluster_,
          .router = router_,
          .shard = shard,
          .term = led.term,
          .source = {.store = &disk_.states, .keyspace = keyspace, .limits = options_.limits},
          .space = disk_.space,
          .purge_delay = options_.purge_delay,
          .seed = random_.Next(),
          .on_finished = [this, shard, term = led.term, keyspace] { OnOwnerFinished(shard, term, keyspace); }});
  return hosted;
}

void KeyspaceHost::OnOwnerFinished(ShardId shard, raft::Term term, const std::string& keyspace) {
  MutexLock lock(mutex_);
  if (!Leads(shard, term)) return;
  const auto finished = shards_.at(shard).keyspaces.extract(keyspace);
  // A creation that had timed out may have landed since the owner found no head.
  if (!finished.empty() && finished.mapped().head != nullptr) Host(shard, keyspace);
}

void KeyspaceHost::OnSystemRowWritten(ShardId shard, const KeyWrite& write) {
  if (write.kind != SystemKind::kEtcd || !write.key.starts_with(RowKeys::kHead)) return;
  const std::string keyspace(KeyspaceOfRow(write.key));
  auto head = std::make_shared<EtcdHead>();
  if (!write.value.has_value() || !head->ParseFromString(*write.value) || head->closed() == EtcdHead::DELETED)
    head = nullptr;
  MutexLock lock(mutex_);
  if (!shards_.contains(shard)) return;
  std::erase_if(shards_.at(shard).polls, [&](const LongPoll& poll) {
    return poll.keyspace == keyspace && !(head != nullptr && poll.WaitsAt(*head));
  });
  Host(shard, keyspace).head = std::move(head);
}

std::vector<OwnedKeyspace> KeyspaceHost::Owned() const {
  std::vector<OwnedKeyspace> owned;
  MutexLock lock(mutex_);
  for (const auto& [shard, led] : shards_) {
    for (const auto& [name, keyspace] : led.keyspaces) {
      if (keyspace.head != nullptr) owned.push_back({name, shard, *keyspace.head});
    }
  }
  return owned;
}

void KeyspaceHost::OnCall(ShardId shard, const ConfirmedState* confirmed, ListenerCall& call,
                          Reply<ListenerAnswer>& reply) {
  call.writes ? Write(shard, call.payload, std::move(reply)) : Read(shard, *confirmed, call.payload, std::move(reply));
}

void KeyspaceHost::Write(ShardId shard, const std::string& payload, Reply<ListenerAnswer> reply) {
  OwnerRequest request{.bytes = payload.size() + kRequestOverheadBytes};
  if (absl::Status valid = ParseCall(payload, router_.map(), shard, request.write); !valid.ok()) return reply(valid);
  // Small operations take many times their size on the wire.
  if (request.write.has_txn()) request.bytes += ParsedOverheadBytes(request.write.txn());
  // A backlog of writes must not make leases expire.
  if (!request.write.has_renew() || payload.size() > kRequestOverheadBytes) {
    request.memory = write_memory_.TryReserve(request.bytes, &kEtcdWriteBytes);
    if (request.memory == nullptr && request.write.has_renew()) {
      request.memory = renewal_memory_.TryReserve(request.bytes);
    }
    if (request.memory == nullptr) return reply(kTooManyRequests());
  }
  Address<KeyspaceOwner> owner;
  if (MutexLock lock(mutex_); shards_.contains(shard)) owner = Host(shard, request.write.keyspace()).owner;
  if (!owner) return reply(NotOwner());
  owner.Forward(std::move(request), std::move(reply));
}

void KeyspaceHost::Read(ShardId shard, const ConfirmedState& confirmed, const std::string& payload,
                        Reply<ListenerAnswer> reply) {
  ServePage page{.cluster_id = cluster_.self().cluster_id, .shard = shard, .term = confirmed.term};
  if (absl::Status valid = ParseCall(payload, router_.map(), shard, page.read); !valid.ok()) return reply(valid);
  page.source = {&disk_.states, confirmed.state, page.read.keyspace(), StateStore::ReadFrom::kMemory, options_.limits};
  const EtcdRangeQuery& range = page.read.range();
  if (page.read.has_range() && range.range_end().empty() && range.max_bytes() <= kMaxBytesReadInTurn) {
    absl::StatusOr<ListenerAnswer> answer = AnswerWithPage(page, KnownHead(page).get());
    if (answer.ok()) return reply(std::move(answer));
  } else if (page.read.wait_ms() > 0) {
    if (absl::Status subscribed = Subscribe(page, reply.deadline()); !subscribed.ok()) return reply(subscribed);
  }
  Pages().Forward(std::move(page), std::move(reply));
}

std::shared_ptr<const EtcdHead> KeyspaceHost::KnownHead(const ServePage& page) const {
  MutexLock lock(mutex_);
  if (!Leads(page.shard, page.term)) return nullptr;
  const auto& keyspaces = shards_.at(page.shard).keyspaces;
  const auto hosted = keyspaces.find(page.read.keyspace());
  return hosted == keyspaces.end() ? nullptr : hosted->second.head;
}

Address<PageServer> KeyspaceHost::Pages() {
  MutexLock lock(mutex_);
  if (!pages_)
    pages_ = cluster_.system().Spawn<PageServer>(SpawnOptions{.mailbox_capacity = kMailboxCapacity}, &cluster_);
  return pages_;
}

bool KeyspaceHost::LongPoll::WaitsAt(const EtcdHead& head) const {
  return head.closed() == EtcdHead::OPEN && head.revision() < revision &&
         (incarnation == 0 || incarnation == head.incarnation());
}

// This and OnSystemRowWritten both run in the replica's turns, so no change is missed.
absl::Status KeyspaceHost::Subscribe(ServePage& page, Instant deadline) {
  LongPoll poll{page.read.keyspace(), page.read.events().incarnation(), page.read.events().from().revision()};
  MutexLock lock(mutex_);
  if (!Leads(page.shard, page.term)) return NotOwner();
  HostedShard& led = shards_.at(page.shard);
  const auto hosted = led.keyspaces.find(poll.keyspace);
  // An owner that has written no head yet is about to, with its fence.
  const bool waits = hosted == led.keyspaces.end()
                         ? poll.keyspace == kDefaultKeyspace && poll.WaitsAt(EmptyHead())
                         : hosted->second.head == nullptr || poll.WaitsAt(*hosted->second.head);
  if (!waits) return absl::OkStatus();
  std::erase_if(led.polls, [](const LongPoll& each) { return !each.wake.awaited(); });
  if (led.polls.size() >= kMaxPollsPerShard * router_.ScaleOf(page.shard).requests) return kTooManyRequests();
  const Instant now = router_.executor().Now();
  // The router may have given this attempt less time than the caller has.
  const Duration wait = std::min(absl::Milliseconds(page.read.wait_ms()), (deadline - now) * 3 / 4);
  auto [ready, wake] = MakeFuture<void>(router_.executor(), now + wait);
  page.ready = std::move(ready);
  poll.wake = std::move(wake);
  led.polls.push_back(std::move(poll));
  return absl::OkStatus();
}

}  // namespace troupe::etcd
