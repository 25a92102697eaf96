// Takes a lock under a lease, claims a job with a fenced transaction, and watches the job start and end.
#include <cstdlib>
#include <iostream>
#include <utility>

#include "troupe/client.h"

namespace {

template <typename T>
T OrExit(absl::StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::cerr << result.status().message() << "\n";
  std::_Exit(1);
}

}  // namespace

int main(int argc, char** argv) {
  using troupe::Txn;
  troupe::Client client({argc > 1 ? argv[1] : "127.0.0.1:7101"});
  auto watch = OrExit(client.Watch("{jobs}/running/", {.prefix = true}));

  // If this process dies, its lock and its keys go away with the lease.
  auto lease = OrExit(client.leases().Grant(absl::Seconds(10)));
  troupe::LeaseKeeper keeper(client.leases(), lease);
  auto lock = OrExit(client.locks().Lock("jobs", lease.id));

  // The comparison rejects the writes of a holder that has lost the lock without noticing.
  Txn claim;
  claim.If(lock.StillHeld())
      .Then(Txn::Increment("{jobs}/runs"), Txn::PutWithLease("{jobs}/running/report", "worker-1", lease.id));
  auto claimed = OrExit(client.Commit(claim).Wait());
  if (!claimed.succeeded) return 1;
  std::cout << "run " << claimed.results[0].value << "\n";
  OrExit(client.leases().Revoke(lease.id));

  for (int seen = 0; seen < 2;) {
    for (const auto& event : OrExit(watch->Next()).events) {
      std::cout << event.key << (event.type == troupe::KeyWatch::Event::Type::kPut ? " started\n" : " ended\n");
      ++seen;
    }
  }
}
