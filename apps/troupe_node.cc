// troupe-node: one node of a cluster, as a process.
#include "troupe/node.h"

int main(int argc, char** argv) { return troupe::NodeMain(argc, argv); }
