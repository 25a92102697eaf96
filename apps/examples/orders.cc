// An order is a saga over an event-sourced stock, a payment and a shipment. A projection adds up the sales.
// docs/guides/durable-actors-cpp.md shows how to run it.
#include "apps/examples/orders.h"

#include "troupe/node.h"

int main(int argc, char** argv) { return troupe::NodeMain(argc, argv, orders::OrdersApp()); }
