#include "apps/examples/bank.h"

#include "troupe/node.h"

int main(int argc, char** argv) { return troupe::NodeMain(argc, argv, bank::BankApp()); }
