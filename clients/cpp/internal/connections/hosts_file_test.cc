#include "clients/cpp/internal/connections/hosts_file.h"

#include <gtest/gtest.h>

#include <sstream>
#include <string>

namespace troupe {
namespace {

TEST(HostsFileTest, ResolvesNamesWithOneAddressFamily) {
  const auto target = [](const std::string& address) {
    std::istringstream hosts("10.0.0.1\tdb both # old\n\n 10.0.0.2 other DB\r\n::1 six both\nnonsense bad\n10.0.0.3");
    return TargetInHosts(address, hosts).value_or("none");
  };
  EXPECT_EQ(target("db:1"), "ipv4:10.0.0.1:1,10.0.0.2:1");
  EXPECT_EQ(target("six:1"), "ipv6:[::1]:1");
  for (const char* other : {"both:1", "old:1", "bad:1", "d:1", "db", "db:", "db:http", "10.0.0.3:1", "[::1]:1", ""}) {
    EXPECT_EQ(target(other), "none") << other;
  }
}

}  // namespace
}  // namespace troupe
