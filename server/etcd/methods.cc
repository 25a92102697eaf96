#include "server/etcd/methods.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/keyspace/limits.h"
#include "server/api/call_sink.h"
#include "server/etcd/alarm.h"
#include "server/etcd/auth_methods.h"
#include "server/etcd/lock_methods.h"
#include "server/etcd/members.h"
#include "server/etcd/refused_watches.h"
#include "server/etcd/streams.h"
#include "server/etcd/version.h"
#include "server/node/node.h"
#include "server/rpc/observed_call.h"
#include "server/rpc/reconnect_rounds.h"

namespace troupe::etcd {
namespace {

// Leaves a client time to try another node.
constexpr Duration kTimeoutWhileCutOff = absl::Seconds(2);
// How long a member list waits for the keyspace's ID and term, before it takes the last known ones.
constexpr Duration kOptionalHeaderTimeout = absl::Milliseconds(500);

auto ReplyTo(std::shared_ptr<RpcCall> rpc) {
  return [rpc = std::move(rpc)](const auto& response) {
    rpc->Finish(response.status(), response.ok() ? &*response : nullptr);
  };
}

template <typename Request, typename Response>
Request RequestOf(void (EtcdService::*)(const KeyspaceCaller&, Request, Duration, Done<Response>));

template <auto kLogic>
void ServeWith(const EtcdCall& call, const std::string& bytes) {
  decltype(RequestOf(kLogic)) request;
  if (!ParseRequest(call, bytes, request)) return;
  (call.backend.node.etcd().*kLogic)(call.writer(), std::move(request), TimeoutFor(call), ReplyTo(call.rpc));
}

void ServeRange(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::RangeRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const auto keep = [rpc = call.rpc](std::shared_ptr<void> memory) { rpc->KeepUntilOver(std::move(memory)); };
  call.backend.node.etcd().Range(call.keyspace, std::move(request), TimeoutFor(call), keep, ReplyTo(call.rpc));
}

void ServeTxn(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::TxnRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  if (!IsReadOnly(request) &&
      !call.backend.access.Check(call.principal, call.operation.name, {AccessKind::kWriteKeyspace, ""}).ok()) {
    return call.rpc->Finish(kPermissionDenied());
  }
  call.backend.node.etcd().Txn(call.writer(), std::move(request), TimeoutFor(call), ReplyTo(call.rpc));
}

void ServeTimeToLive(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  KeyspaceCaller reader(call.keyspace);
  const std::shared_ptr<const AuthUser>& user = call.principal.user;
  if (user->IsLimitedToRanges()) reader.lease_keys = {user, &user->etcd.readable};
  call.backend.node.etcd().LeaseTimeToLive(reader, std::move(request), TimeoutFor(call), ReplyTo(call.rpc));
}

void ServeCompact(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::CompactionRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const std::string summary = absl::StrCat("keyspace: ", call.keyspace, " revision: ", request.revision());
  const auto audit = [&access = call.backend.access, principal = call.principal, operation = call.operation, summary](
                         const absl::Status& outcome) { access.RecordCall(principal, operation, summary, outcome); };
  call.backend.node.etcd().Compact(call.keyspace, std::move(request), TimeoutFor(call),
                                   ReplyTo(std::make_shared<ObservedCall>(call.rpc, audit)));
}

// Unless it is linearizable, it needs no quorum: clients ask for it in order to find a node that has one.
void ServeMemberList(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::MemberListRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const bool linearizable = request.linearizable();
  etcdserverpb::MemberListResponse list = ListEtcdMembers(call.backend.node, call.rpc->peer().tls);
  *list.mutable_header() = call.backend.node.etcd().LocalHeader(call.keyspace);
  auto reply = [rpc = call.rpc, linearizable,
                list = std::move(list)](const absl::StatusOr<etcdserverpb::StatusResponse>& status) mutable {
    if (status.ok()) *list.mutable_header() = status->header();
    list.mutable_header()->clear_revision();
    rpc->Finish(linearizable ? status.status() : absl::OkStatus(), &list);
  };
  const Duration timeout = linearizable ? TimeoutFor(call) : std::min(TimeoutFor(call) / 2, kOptionalHeaderTimeout);
  call.backend.node.etcd().Status(call.keyspace, {}, timeout, std::move(reply));
}

void ServeStatus(const EtcdCall& call, const std::string& /*request*/) {
  auto reply = [rpc = call.rpc, list = ListEtcdMembers(call.backend.node, call.rpc->peer().tls)](
                   absl::StatusOr<etcdserverpb::StatusResponse> status) {
    if (!status.ok()) return rpc->Finish(status.status());
    status->set_version(kEtcdVersion);
    status->set_storageversion(kEtcdVersion);
    status->mutable_downgradeinfo();
    if (HasNoSpace(*status))
      status->add_errors(absl::StrCat("memberID:", status->header().member_id(), " alarm:NOSPACE"));
    // etcdctl divides by the size.
    status->set_dbsize(std::max<int64_t>(status->dbsize(), 1));
    status->set_dbsizeinuse(status->dbsize());
    // Clients look the leader up in the member list.
    const auto leads = [&](const etcdserverpb::Member& member) { return member.id() == status->leader(); };
    if (!list.members().empty() && std::none_of(list.members().begin(), list.members().end(), leads)) {
      status->set_leader(list.members(0).id());
    }
    rpc->Finish(absl::OkStatus(), &*status);
  };
  call.backend.node.etcd().Status(call.keyspace, {}, TimeoutFor(call), std::move(reply));
}

void ServeAlarm(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::AlarmRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  if (request.action() != etcdserverpb::AlarmRequest::GET &&
      !call.backend.access.Check(call.principal, call.operation.name, {AccessKind::kWholeKeyspace, ""}).ok()) {
    return call.rpc->Finish(kPermissionDenied());
  }
  if (request.action() == etcdserverpb::AlarmRequest::ACTIVATE) {
    return call.rpc->Finish(
        absl::UnimplementedError("a client cannot raise an alarm; `troupe status` reports problems"));
  }
  const bool lists = request.action() == etcdserverpb::AlarmRequest::GET && request.alarm() != etcdserverpb::CORRUPT;
  const auto reply = [rpc = call.rpc, lists](const absl::StatusOr<etcdserverpb::StatusResponse>& status) {
    etcdserverpb::AlarmResponse response;
    if (lists && status.ok() && HasNoSpace(*status)) {
      etcdserverpb::AlarmMember& alarm = *response.add_alarms();
      alarm.set_memberid(status->header().member_id());
      alarm.set_alarm(etcdserverpb::NOSPACE);
    }
    ReplyWithHeader(rpc, std::move(response))(status);
  };
  call.backend.node.etcd().Status(call.keyspace, {}, TimeoutFor(call), reply);
}

void ServeSnapshot(const EtcdCall& call, const std::string& /*request*/) {
  // Logged at the start, since a caller that leaves early has data too.
  call.backend.access.RecordCall(call.principal, call.operation, "", absl::OkStatus());
  call.rpc->KeepUntilOver(call.backend.node.etcd().Snapshot(call.keyspace, std::make_shared<CallSink>(call.rpc)));
}

void ServeDefragment(const EtcdCall& call, const std::string& /*request*/) {
  call.rpc->Finish(absl::OkStatus(), &etcdserverpb::DefragmentResponse::default_instance());
}

std::map<std::string, EtcdMethod> MakeEtcdMethods() {
  using enum MethodNeeds;
  const RpcMethod listing{.answers_may_be_large = true};
  const RpcMethod writing{.reply_dropped = kTimedOut()};
  const RpcMethod queuing{.kind = RpcMethod::Kind::kLongPoll, .counts_as_subscription = true};
  const RpcMethod observing{.kind = RpcMethod::Kind::kSubscription};
  const RpcMethod renewing{
      .kind = RpcMethod::Kind::kStream, .counts_as_subscription = true, .cut_off = WhenCutOff::kRenewal};
  const RpcMethod watching{.kind = RpcMethod::Kind::kStream,
                           .counts_as_subscription = true,
                           .allows_slow_readers = true,
                           .resumes_after_reset = true,
                           .answers_refusal = RefusedWatches::Answers};
  std::map<std::string, EtcdMethod> methods = {
      {"/etcdserverpb.KV/Range", {kRead, ServeRange, nullptr, listing}},
      {"/etcdserverpb.KV/Put", {kWrite, ServeWith<&EtcdService::Put>, nullptr, writing}},
      {"/etcdserverpb.KV/DeleteRange", {kWrite, ServeWith<&EtcdService::DeleteRange>, nullptr, writing}},
      {"/etcdserverpb.KV/Txn", {kRead, ServeTxn, nullptr, writing}},
      {"/etcdserverpb.KV/Compact", {kWriteAll, ServeCompact, nullptr, writing, AccessRule::Audit::kAction}},
      {"/etcdserverpb.Watch/Watch", {kRead, nullptr, OpenWatchStream, watching}},
      {"/etcdserverpb.Lease/LeaseGrant", {kWrite, ServeWith<&EtcdService::LeaseGrant>}},
      {"/etcdserverpb.Lease/LeaseRevoke", {kWrite, ServeWith<&EtcdService::LeaseRevoke>}},
      {"/etcdserverpb.Lease/LeaseKeepAlive", {kWrite, nullptr, OpenKeepAliveStream, renewing}},
      {"/etcdserverpb.Lease/LeaseTimeToLive", {kRead, ServeTimeToLive, nullptr, listing}},
      {"/etcdserverpb.Lease/LeaseLeases", {kReadAll, ServeWith<&EtcdService::LeaseLeases>, nullptr, listing}},
      {"/etcdserverpb.Cluster/MemberList", {kRead, ServeMemberList}},
      {"/etcdserverpb.Maintenance/Status", {kRead, ServeStatus}},
      {"/etcdserverpb.Maintenance/Alarm", {kRead, ServeAlarm}},
      {"/etcdserverpb.Maintenance/Snapshot",
       {kReadAll, ServeSnapshot, nullptr, observing, AccessRule::Audit::kDataTransfer}},
      {"/etcdserverpb.Maintenance/Defragment", {kWriteAll, ServeDefragment}},
      {"/v3lockpb.Lock/Lock", {kWrite, ServeLock, nullptr, queuing}},
      {"/v3lockpb.Lock/Unlock", {kWrite, ServeUnlock}},
      {"/v3electionpb.Election/Campaign", {kWrite, ServeCampaign, nullptr, queuing}},
      {"/v3electionpb.Election/Proclaim", {kWrite, ServeProclaim}},
      {"/v3electionpb.Election/Resign", {kWrite, ServeResign}},
      {"/v3electionpb.Election/Leader", {kRead, ServeLeader, nullptr, listing}},
      {"/v3electionpb.Election/Observe", {kRead, ServeObserve, nullptr, observing}},
  };
  methods.merge(AuthMethods());
  return methods;
}

}  // namespace

KeyspaceCaller EtcdCall::writer() const { return WriterIn(keyspace, principal); }

KeyspaceCaller WriterIn(const std::string& keyspace, const Principal& principal) {
  KeyspaceCaller writer(keyspace);
  if (principal.user->IsLimitedToRanges()) writer.lease_keys = {principal.user, &principal.user->etcd.writable};
  return writer;
}

bool AllowsKeys(AccessControl& access, std::string_view operation, const Principal& principal, const KeyNeeds& needs) {
  const auto allows = [&](const KeyRangeSet& permitted, const std::vector<KeyBounds>& needed, const char* verb) {
    const auto denied = std::ranges::find_if(needed, [&](const KeyBounds& keys) { return !permitted.Contains(keys); });
    if (denied == needed.end()) return true;
    access.RecordDenial(
        principal, operation,
        absl::PermissionDeniedError(absl::StrCat("no etcd role of user ", principal.user->name, " may ", verb,
                                                 " the key or range at ", KeyForPeople(denied->begin))));
    return false;
  };
  const EtcdRights& rights = principal.user->etcd;
  return allows(rights.writable, needs.write, "write") && allows(rights.readable, needs.read, "read");
}

bool ParseUnchecked(const EtcdCall& call, const std::string& bytes, google::protobuf::MessageLite& request) {
  if (request.ParseFromString(bytes)) return true;
  call.rpc->Finish(absl::InvalidArgumentError(absl::StrCat("cannot parse the request as ", request.GetTypeName())));
  return false;
}

Duration TimeoutFor(const EtcdCall& call) {
  return std::min(call.rpc->timeout(), call.backend.reconnect_rounds.cut_off() ? kTimeoutWhileCutOff : kMaxTimeout);
}

const std::map<std::string, EtcdMethod>& EtcdMethods() {
  static const auto* const methods = new std::map<std::string, EtcdMethod>(MakeEtcdMethods());
  return *methods;
}

absl::Status UnsupportedMethod(const std::string& path) {
  if (path.starts_with("/troupe.")) {
    // Troupe's clients would retry a session after any other code than UNIMPLEMENTED.
    return {path.ends_with("/Session") ? absl::StatusCode::kUnimplemented : absl::StatusCode::kFailedPrecondition,
            "this port serves etcd's API; Troupe's clients need the port of --listen"};
  }
  // The first prefix that matches counts.
  static constexpr std::pair<std::string_view, const char*> kRemedies[] = {
      {"/etcdserverpb.KV/RangeStream", "Range"},
      {"/etcdserverpb.Cluster/MemberRemove", "`troupe decommission`"},
      {"/etcdserverpb.Cluster/MemberUpdate", "`troupe-node --advertise`"},
      {"/etcdserverpb.Cluster/", "`troupe-node --join`"},
      {"/etcdserverpb.Maintenance/Hash", "`troupe verify`"},
      {"/etcdserverpb.Maintenance/MoveLeader", "`troupe drain`"},
      {"/etcdserverpb.Maintenance/Downgrade", "`troupe upgrade`"},
  };
  for (const auto& [prefix, remedy] : kRemedies) {
    if (!path.starts_with(prefix)) continue;
    return absl::UnimplementedError(absl::StrCat("Troupe does not serve this method of etcd; use ", remedy));
  }
  return absl::UnimplementedError("there is no such method");
}

}  // namespace troupe::etcd
