// Runs the actors of shop.h: a cart reserves tea until the inventory has none left.
#include "apps/examples/shop.h"

#include <cstddef>
#include <iostream>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/actor.h"

namespace {

absl::StatusOr<shop::Stock> LoadStock() { return shop::Stock{{"tea", 2}}; }

absl::Status OpenShop(troupe::ActorSystem& system) {
  const auto inventory = system.Spawn<shop::Inventory>({.mailbox_capacity = 100}, &LoadStock);
  return system.Register("inventory", inventory);
}

absl::Status BuyTea(troupe::ActorSystem& system) {
  const absl::StatusOr<troupe::Address<shop::Inventory>> inventory = system.Lookup<shop::Inventory>("inventory");
  if (!inventory.ok()) return inventory.status();
  const auto cart = system.Spawn<shop::Cart>(*inventory);

  for (int i = 0; i < 3; ++i) {
    const absl::StatusOr<size_t> items = cart.Ask(shop::AddItem{"tea"}).Wait();
    if (items.ok()) {
      std::cout << "items in the cart: " << *items << "\n";
    } else {
      std::cout << items.status() << "\n";
    }
  }
  return absl::OkStatus();
}

}  // namespace

int main() {
  troupe::ActorSystem system;
  absl::Status status = OpenShop(system);
  if (status.ok()) status = BuyTea(system);
  if (!status.ok()) std::cerr << "error: " << status << "\n";
  return status.ok() ? 0 : 1;
}
