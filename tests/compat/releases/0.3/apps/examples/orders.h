#pragma once

#include <cstdint>
#include <limits>

#include "apps/examples/orders.pb.h"
#include "troupe/node.h"

TROUPE_REPLY(orders::v1::PlaceOrder, troupe::SagaStatus);
TROUPE_REPLY(orders::v1::Restock, orders::v1::StockLevel);
TROUPE_REPLY(orders::v1::GetStock, orders::v1::StockLevel);
TROUPE_REPLY(orders::v1::GetPayment, orders::v1::PaymentState);
TROUPE_REPLY(orders::v1::GetSales, orders::v1::SalesReport);

namespace orders {

class Order : public troupe::Saga<v1::PlaceOrder> {
  absl::StatusOr<troupe::SagaPlan> Plan(const v1::PlaceOrder& order, const Context& context) const override {
    if (order.quantity() == 0) return absl::InvalidArgumentError("the quantity must be positive");
    v1::Reserve reserve;
    reserve.set_quantity(order.quantity());
    v1::Charge charge;
    charge.set_cents(order.cents());
    v1::Ship ship;
    ship.set_address(order.address());
    return troupe::SagaPlan()
        .Step("stock:" + order.item(), reserve, v1::Release(), absl::Seconds(30))
        .Step("payment:" + context.id(), charge, v1::Refund(), absl::Seconds(30))
        .Step("shipment:" + context.id(), ship);
  }

  void OnEnded(const v1::PlaceOrder& order, const troupe::SagaStatus& status, Context& context) override {
    if (status.phase() == troupe::SagaStatus::COMPLETED) context.Send("stock:" + order.item(), v1::Sell());
  }
};

class Stock
    : public troupe::EventSourcedActor<Stock, v1::StockLevel, v1::Restocked, v1::Reserved, v1::Released, v1::Sold> {
 public:
  static void Apply(v1::StockLevel& stock, const v1::Reserved& reserved) {
    stock.set_available(stock.available() - reserved.quantity());
    (*stock.mutable_reserved())[reserved.order()] = reserved.quantity();
  }
  absl::Status Handle(const v1::Reserve& reserve, Context& context) {
    if (reserve.quantity() > state().available()) return absl::FailedPreconditionError("out of stock");
    v1::Reserved reserved;
    reserved.set_order(context.sender());
    reserved.set_quantity(reserve.quantity());
    Emit(context, reserved);
    return absl::OkStatus();
  }

  static void Apply(v1::StockLevel& stock, const v1::Released& released) {
    stock.set_available(stock.available() + stock.reserved().at(released.order()));
    stock.mutable_reserved()->erase(released.order());
  }
  void Handle(const v1::Release&, Context& context) {
    if (!state().reserved().contains(context.sender())) return;  // Reserve has timed out, and then failed
    v1::Released released;
    released.set_order(context.sender());
    Emit(context, released);
  }

  static void Apply(v1::StockLevel& stock, const v1::Sold& sold) { stock.mutable_reserved()->erase(sold.order()); }
  absl::Status Handle(const v1::Sell&, Context& context) {
    if (!state().reserved().contains(context.sender())) return absl::NotFoundError("nothing is reserved");
    v1::Sold sold;
    sold.set_order(context.sender());
    sold.set_quantity(state().reserved().at(context.sender()));
    Emit(context, sold);
    return absl::OkStatus();
  }

  static void Apply(v1::StockLevel& stock, const v1::Restocked& restocked) {
    stock.set_available(stock.available() + restocked.quantity());
  }
  absl::StatusOr<v1::StockLevel> Handle(const v1::Restock& restock, Context& context) {
    uint64_t total = uint64_t{state().available()} + restock.quantity();
    for (const auto& reservation : state().reserved()) total += reservation.second;
    if (total > std::numeric_limits<uint32_t>::max()) return absl::OutOfRangeError("the stock must fit in 32 bits");
    v1::Restocked restocked;
    restocked.set_quantity(restock.quantity());
    Emit(context, restocked);
    return state();
  }

  v1::StockLevel Handle(const v1::GetStock&, Context&) const { return state(); }

 private:
  void OnEmitted(const troupe::actor::v1::Event& event, Context& context) override {
    troupe::Project("sales:all", event, context);
  }
};

class Payment : public troupe::DurableActor<v1::PaymentState> {
 public:
  absl::Status Handle(const v1::Charge& charge, Context&) {
    if (charge.cents() > 100'000) return absl::FailedPreconditionError("the card was declined");
    mutable_state().set_charged(charge.cents());
    return absl::OkStatus();
  }
  void Handle(const v1::Refund&, Context&) { mutable_state().set_refunded(state().charged()); }
  v1::PaymentState Handle(const v1::GetPayment&, Context&) const { return state(); }
};

class Shipment : public troupe::DurableActor<v1::Ship> {
 public:
  absl::Status Handle(const v1::Ship& ship, Context&) {
    if (ship.address().empty()) return absl::InvalidArgumentError("the address is missing");
    mutable_state() = ship;
    return absl::OkStatus();
  }
};

class Sales : public troupe::Projection<Sales, v1::SalesReport, v1::Sold> {
 public:
  Sales() : Projection({"stock"}) {}

  static void Apply(v1::SalesReport& report, const v1::Sold& sold, const troupe::EventOrigin& stock) {
    (*report.mutable_sold())[stock.id] += sold.quantity();
  }
  absl::StatusOr<v1::SalesReport> Handle(const v1::GetSales&, Context&) const { return view(); }
};

inline troupe::App OrdersApp() {
  using troupe::Internal;
  troupe::App app;
  app.Virtual<Order>("order");
  app.Virtual<Stock, v1::Restock, v1::GetStock, Internal<v1::Reserve>, Internal<v1::Release>, Internal<v1::Sell>>(
      "stock");
  app.Virtual<Payment, v1::GetPayment, Internal<v1::Charge>, Internal<v1::Refund>>("payment");
  app.Virtual<Shipment, Internal<v1::Ship>>("shipment");
  app.Virtual<Sales, v1::GetSales>("sales");
  return app;
}

}  // namespace orders
