// Large payloads: two actors pass a SharedBuffer back and forth, which should cost the same at any size.
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "bench/actors/actors_harness.h"

namespace troupe::bench {
namespace {

class PayloadPasser;
struct PayloadPeer {
  Address<PayloadPasser> address;
};
struct PayloadHop {
  SharedBuffer payload;
  int64_t hops;
  Finished* done;
};
class PayloadPasser : public Actor<PayloadPasser> {
 public:
  explicit PayloadPasser(const char* original) : original_(original) {}

  void Handle(PayloadPeer peer, Context&) { peer_ = std::move(peer.address); }
  void Handle(PayloadHop hop, Context&) {
    if (hop.payload.data() == original_ && hop.payload.view().back() == '\0') ++intact_;
    if (hop.hops == 1) return hop.done->set_value();
    // The buffer is shared, not moved, since moving a plain string would be free too.
    peer_.Tell(PayloadHop{hop.payload, hop.hops - 1, hop.done});
  }
  int64_t Handle(Total, Context&) { return intact_; }

 private:
  const char* const original_;
  Address<PayloadPasser> peer_;
  int64_t intact_ = 0;
};

// Maps a sparse file that has no name, so it needs neither disk space nor cleaning up.
absl::StatusOr<SharedBuffer> MapZeros(off_t bytes) {
  const int fd = memfd_create("payload", MFD_CLOEXEC);
  if (fd < 0) return absl::ErrnoToStatus(errno, "cannot create the payload");
  const absl::Cleanup close_file = [fd] { close(fd); };
  if (ftruncate(fd, bytes) != 0) return absl::ErrnoToStatus(errno, "cannot resize the payload");
  return SharedBuffer::MapFile(absl::StrCat("/proc/self/fd/", fd));
}

template <off_t kBytes>
absl::StatusOr<double> NanosPerPayload(const BenchSetting& setting) {
  const absl::StatusOr<SharedBuffer> payload = MapZeros(kBytes);
  if (!payload.ok()) return payload.status();
  System s(setting);
  const Address<PayloadPasser> first = s.system.Spawn<PayloadPasser>(SpawnOptions{}, payload->data());
  const Address<PayloadPasser> second = s.system.Spawn<PayloadPasser>(SpawnOptions{}, payload->data());
  first.Tell(PayloadPeer{second});
  second.Tell(PayloadPeer{first});
  int64_t hops = 0;
  const double each = TimeEach(setting.seconds, kChunk, [&] {
    Await([&](Finished* done) { first.Tell(PayloadHop{*payload, kChunk, done}); });
    hops += kChunk;
  });
  for (const Address<PayloadPasser>& passer : {first, second}) {
    if (absl::Status counted = CheckTotal(passer, hops / 2); !counted.ok()) return counted;
  }
  return each * 1e9;
}

}  // namespace

std::vector<Program> PayloadPrograms() {
  return {{.name = "actors.payload_1kb.ns", .unit = "ns", .run = NanosPerPayload<1000>},
          {.name = "actors.payload_1gib.ns", .unit = "ns", .run = NanosPerPayload<1 << 30>}};
}

}  // namespace troupe::bench
