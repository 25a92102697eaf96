#pragma once

#include <cstdint>
#include <utility>

#include "apps/examples/calculator.pb.h"
#include "troupe/actor.h"
#include "troupe/messages.h"

TROUPE_REPLY(calculator::v1::Add, calculator::v1::Value);
TROUPE_REPLY(calculator::v1::Subtract, calculator::v1::Value);
TROUPE_REPLY(calculator::v1::GetValue, calculator::v1::Value);

namespace calculator {

class Calculator : public troupe::Actor<Calculator> {
 public:
  absl::StatusOr<v1::Value> Handle(v1::Add add, Context&) { return Store(int64_t{value_.value()} + add.n()); }
  absl::StatusOr<v1::Value> Handle(v1::Subtract sub, Context&) { return Store(int64_t{value_.value()} - sub.n()); }
  v1::Value Handle(v1::GetValue, Context&) { return value_; }

 private:
  absl::StatusOr<v1::Value> Store(int64_t result) {
    if (!std::in_range<int32_t>(result)) return absl::OutOfRangeError("overflow: the result does not fit in 32 bits");
    value_.set_value(static_cast<int32_t>(result));
    return value_;
  }

  v1::Value value_;
};

}  // namespace calculator
