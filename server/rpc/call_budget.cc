#include "server/rpc/call_budget.h"

#include <algorithm>
#include <utility>

namespace troupe {
CallBudget::Share::Share(CallBudget& budget, std::string address) : budget_(budget), address_(std::move(address)) {
  MutexLock lock(budget_.mutex_);
  budget_.addresses_[address_].shares.insert(this);
}

CallBudget::Share::~Share() {
  for (size_t i = 0; i < kHeldKinds; ++i) Give(static_cast<Held>(i), held_[i]);
  MutexLock lock(budget_.mutex_);
  const auto address = budget_.addresses_.find(address_);
  address->second.shares.erase(this);
  if (address->second.shares.empty()) budget_.addresses_.erase(address);
}

bool CallBudget::Share::Take(Held kind, size_t amount) {
  const auto i = static_cast<size_t>(kind);
  MutexLock lock(budget_.mutex_);
  if (!HasRoomNow(i, amount)) return false;
  held_[i] += amount;
  budget_.addresses_[address_].held[i] += amount;
  budget_.held_[i] += amount;
  return true;
}

bool CallBudget::Share::HasRoom(Held kind, size_t amount) const {
  MutexLock lock(budget_.mutex_);
  return HasRoomNow(static_cast<size_t>(kind), amount);
}

size_t CallBudget::Share::held(Held kind) const {
  MutexLock lock(budget_.mutex_);
  return held_[static_cast<size_t>(kind)];
}

bool CallBudget::Share::HasRoomNow(size_t kind, size_t amount) const {
  const Address& address = budget_.addresses_.at(address_);
  const size_t limit = budget_.limits_[kind];
  const size_t for_address = budget_.LimitOfAddress(kind);
  const size_t left_by_others = for_address - (address.held[kind] - held_[kind]);
  // Once more than one connection's share is in use, a response leaves as much as it takes, so that unread large ones
  // cannot keep smaller ones out.
  const bool is_response =
      static_cast<Held>(kind) == Held::kAnswerBytes || static_cast<Held>(kind) == Held::kStreamBytes;
  const size_t spare = is_response && budget_.held_[kind] > for_address / 2 ? amount : 0;
  return held_[kind] + amount <= left_by_others / 2 && budget_.held_[kind] + amount + spare <= limit;
}

void CallBudget::Share::Give(Held kind, size_t amount) {
  if (amount == 0) return;
  const auto i = static_cast<size_t>(kind);
  MutexLock lock(budget_.mutex_);
  Address& address = budget_.addresses_[address_];
  held_[i] -= amount;
  address.held[i] -= amount;
  budget_.held_[i] -= amount;
}

Amounts CallBudget::held() const {
  MutexLock lock(mutex_);
  return held_;
}

size_t CallBudget::LimitOfAddress(size_t kind) const {
  return std::max(limits_[kind] / kPartOfNode, 2 * min_shares_[kind]);
}

size_t CallBudget::PercentUsed(Held kind) const {
  const auto i = static_cast<size_t>(kind);
  MutexLock lock(mutex_);
  // A connection must leave as much as it holds, so that counts twice.
  size_t fullest = 0;
  for (const auto& [name, address] : addresses_) {
    for (const Share* share : address.shares) fullest = std::max(fullest, address.held[i] + share->held_[i]);
  }
  return std::clamp<size_t>(100 * fullest / LimitOfAddress(i), 100 * held_[i] / limits_[i], 100);
}

size_t CallBudget::PercentUsed() const {
  size_t percent = 0;
  for (size_t i = 0; i < kHeldKinds; ++i) {
    if (limits_[i] > 0) percent = std::max(percent, PercentUsed(static_cast<Held>(i)));
  }
  return percent;
}

}  // namespace troupe
