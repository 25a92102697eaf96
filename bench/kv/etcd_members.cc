#include "bench/kv/etcd_members.h"

#include <grpcpp/grpcpp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/harness/closed_loop.h"
#include "bench/peers/etcd.grpc.pb.h"
#include "clients/cpp/channel_factory.h"

namespace troupe {
namespace {

constexpr absl::Duration kHealthTimeout = absl::Seconds(60);

// etcd must be told all its ports in advance. The sockets stay open until the last is bound, so the ports differ.
absl::StatusOr<std::vector<std::string>> FreeLoopbackAddresses(size_t count) {
  std::vector<int> sockets;
  std::vector<std::string> addresses;
  absl::Status status;
  while (status.ok() && addresses.size() < count) {
    sockets.push_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (bind(sockets.back(), generic, size) != 0 || getsockname(sockets.back(), generic, &size) != 0) {
      status = absl::UnavailableError(absl::StrCat("cannot find a free port for etcd: ", std::strerror(errno)));
    }
    addresses.push_back(absl::StrCat("127.0.0.1:", ntohs(address.sin_port)));
  }
  for (const int each : sockets) close(each);
  if (!status.ok()) return status;
  return addresses;
}

}  // namespace

EtcdMembers::~EtcdMembers() {
  for (const auto& process : processes_) {
    if (process != nullptr) process->Kill();
  }
}

absl::Status EtcdMembers::Start() {
  const absl::StatusOr<std::vector<std::string>> addresses = FreeLoopbackAddresses(2 * kMembers);
  if (!addresses.ok()) return addresses.status();
  for (size_t member = 0; member < kMembers; ++member) {
    endpoints_.push_back((*addresses)[member]);
    peer_urls_.push_back("http://" + (*addresses)[kMembers + member]);
  }
  processes_.resize(kMembers);
  for (size_t member = 0; member < kMembers; ++member) {
    if (absl::Status started = Restart(member); !started.ok()) return started;
  }
  return AwaitHealth();
}

absl::Status EtcdMembers::Restart(size_t member) {
  std::string members;
  for (size_t i = 0; i < kMembers; ++i) absl::StrAppend(&members, i == 0 ? "" : ",", "n", i, "=", peer_urls_[i]);
  const std::string client = "http://" + endpoints_[member], path = absl::StrCat(directory_, "/etcd", member);
  const std::string& peer = peer_urls_[member];
  absl::StatusOr<std::unique_ptr<NodeProcess>> process = NodeProcess::StartOther(
      {program_, "--name", absl::StrCat("n", member), "--data-dir", path, "--listen-client-urls", client,
       "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
       "--initial-cluster", members, "--initial-cluster-state", "new"},
      path + ".log");
  if (!process.ok()) return process.status();
  processes_[member] = *std::move(process);
  return absl::OkStatus();
}

absl::Status EtcdMembers::AwaitHealth() {
  const absl::Time deadline = absl::Now() + kHealthTimeout;
  while (!stop_) {
    for (const auto& process : processes_) {
      if (absl::Status runs = process->CheckRuns(); !runs.ok()) return runs;
    }
    absl::Status found = FindLeader();
    if (found.ok()) return found;
    if (absl::Now() > deadline) return absl::UnavailableError("etcd does not serve: " + found.ToString());
    absl::SleepFor(absl::Milliseconds(50));
  }
  return absl::CancelledError("interrupted");
}

absl::Status EtcdMembers::FindLeader() {
  size_t leaders = 0;
  for (size_t member = 0; member < kMembers; ++member) {
    const std::shared_ptr<grpc::Channel> channel = ChannelFactory({}).Connect(endpoints_[member]);
    grpc::ClientContext read_context, status_context;
    read_context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Seconds(1)));
    status_context.set_deadline(read_context.deadline());
    etcdserverpb::RangeRequest read;
    read.set_key("health");
    etcdserverpb::RangeResponse ignored;
    etcdserverpb::StatusResponse response;
    grpc::Status status = etcdserverpb::KV::Stub(channel).Range(&read_context, read, &ignored);
    if (status.ok()) status = etcdserverpb::Maintenance::Stub(channel).Status(&status_context, {}, &response);
    if (!status.ok()) return ToAbslStatus(status);
    if (response.leader() != response.header().member_id()) continue;
    leader_ = member;
    ++leaders;
  }
  return leaders == 1 ? absl::OkStatus() : absl::UnavailableError(absl::StrCat(leaders, " members lead"));
}

void EtcdMembers::SetFrozen(bool frozen) {
  for (const auto& process : processes_) {
    if (process != nullptr) process->SetFrozen(frozen);
  }
}

}  // namespace troupe
