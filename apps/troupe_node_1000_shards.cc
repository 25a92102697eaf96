// A node of a cluster with a thousand shards, for the benchmark.
#include "troupe/node.h"

int main(int argc, char** argv) { return troupe::NodeMain(argc, argv, troupe::App(), {.shards = 1000}); }
