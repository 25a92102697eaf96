// Rewrites the state store of a stopped node into small tables, and prints their paths in key order.
#include <cstdint>
#include <iostream>

#include "absl/strings/numbers.h"
#include "kvstore/storage/testing/table_files.h"

int main(int argc, char** argv) {
  uint64_t bytes = 0;
  if (argc != 3 || !absl::SimpleAtoi(argv[2], &bytes)) {
    std::cerr << "usage: split_tables STATE_DIRECTORY TABLE_BYTES\n";
    return 2;
  }
  for (const std::string& path : troupe::SplitStateTables(nullptr, argv[1], bytes)) std::cout << path << "\n";
}
