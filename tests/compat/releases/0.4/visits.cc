#include <iostream>

#include "troupe/client.h"

int main(int argc, char** argv) {
  // One node is enough: it names the others.
  troupe::Client client({argc > 1 ? argv[1] : "127.0.0.1:7101"});

  // Calls return at once. Wait() blocks until the answer is there.
  auto written = client.Set("user:1", "Ada Lovelace").Wait();
  if (!written.ok()) {
    std::cerr << written.status().message() << "\n";
    return 1;
  }

  // So a hundred calls can be under way together. Each counts once, even if a node dies meanwhile.
  std::vector<troupe::Future<troupe::KvApi::Incremented>> visits;
  for (int i = 0; i < 100; ++i) visits.push_back(client.Increment("visits"));
  int64_t most = 0;
  for (auto& visit : visits) most = std::max(most, std::move(visit).Wait().value().value);

  std::cout << client.Get("user:1").Wait().value().value << " had " << most << " visits\n";
}
