// The actors of a small shop: an inventory that loads its stock on a blocking thread, and carts that reserve from it.
// shop.cc runs them, shop_test.cc tests them, and docs/guides/actors.md explains them.
#ifndef TROUPE_APPS_EXAMPLES_SHOP_H_
#define TROUPE_APPS_EXAMPLES_SHOP_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/actor.h"

namespace shop {

using Stock = std::map<std::string, int>;
// May block, for example to read a file.
using StockLoader = std::function<absl::StatusOr<Stock>()>;

struct Reserve {
  std::string item;
};
struct Release {
  std::string item;
};
struct Restock {};

class Inventory : public troupe::Actor<Inventory> {
 public:
  explicit Inventory(StockLoader load) : load_(std::move(load)) {}

  void Started(Context& context) {
    context.RunBlocking(load_, [this, context](absl::StatusOr<Stock> stock) mutable {
      if (!stock.ok()) return context.Fail(stock.status());
      stock_ = *std::move(stock);
      loaded_ = true;
      context.UnstashAll();
    });
    context.Every(absl::Hours(1), Restock{});
  }

  void Handle(Reserve reserve, troupe::Reply<void> reply, Context& context) {
    if (!loaded_) {
      // If the stash is full, the runtime sends the error to the caller.
      context.Stash(std::move(reserve), std::move(reply)).IgnoreError();
      return;
    }
    const auto found = stock_.find(reserve.item);
    if (found == stock_.end() || found->second == 0) return reply(absl::NotFoundError("out of stock"));
    --found->second;
    reply(absl::OkStatus());
  }

  void Handle(Release release, Context&) { ++stock_[release.item]; }

  void Handle(Restock, Context&) {
    for (auto& [item, count] : stock_) ++count;
  }

 private:
  const StockLoader load_;
  Stock stock_;
  bool loaded_ = false;
};

struct AddItem {
  using Result = size_t;  // the number of items in the cart
  std::string item;
};

class Cart : public troupe::Actor<Cart> {
 public:
  explicit Cart(troupe::Address<Inventory> inventory) : inventory_(std::move(inventory)) {}

  void Started(Context& context) { context.SetIdleTimeout(absl::Minutes(30)); }

  troupe::Task<size_t> Handle(AddItem add, Context&) {
    const absl::Status reserved = co_await inventory_.Ask<Reserve>(add.item);
    if (!reserved.ok()) co_return reserved;
    items_.push_back(std::move(add.item));
    co_return items_.size();
  }

  // An abandoned cart returns its items and stops.
  troupe::Task<> Handle(troupe::IdleTimeout, Context& context) {
    for (const std::string& item : items_) {
      const absl::Status sent = co_await inventory_.TellWait<Release>(item);
      if (!sent.ok()) break;
    }
    context.Stop();
  }

 private:
  const troupe::Address<Inventory> inventory_;
  std::vector<std::string> items_;
};

}  // namespace shop

#endif  // TROUPE_APPS_EXAMPLES_SHOP_H_
