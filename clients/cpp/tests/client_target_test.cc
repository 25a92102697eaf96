#include "clients/cpp/client_target.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>
#include <string>

namespace troupe {
namespace {

using testing::ElementsAre;

TEST(ClientTargetTest, ClientsStartAtRandomEndpointsUnlessTheOrderIsKept) {
  std::set<std::string> first;
  for (int i = 0; i < 200; ++i) {
    const ClientTarget target({"a:1, b:2", "c:3"}, {});
    EXPECT_THAT(target.endpoints, testing::UnorderedElementsAre("a:1", "b:2", "c:3"));
    first.insert(target.endpoints.front());
    EXPECT_THAT(ClientTarget({"a:1, b:2", "c:3"}, {.ordered_endpoints = true}).endpoints,
                ElementsAre("a:1", "b:2", "c:3"));
  }
  EXPECT_EQ(first.size(), 3);
}

// NOLINTBEGIN(concurrency-mt-unsafe)
TEST(ClientTargetTest, OnlyTheCaVariableCountsWithEndpointsAndArgumentsWin) {
  const std::map<std::string, std::string> variables = {
      {"TROUPE_ENDPOINT", "a:1,http://b:2/"}, {"TROUPE_TLS_CA", "ca"}, {"TROUPE_TOKEN_FILE", "file"}};
  for (const auto& [name, value] : variables) setenv(name.c_str(), value.c_str(), /*overwrite=*/1);
  const ClientTarget found({}, {.ordered_endpoints = true});
  EXPECT_THAT(found.endpoints, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(found.options.tls_ca, "ca");
  EXPECT_EQ(found.options.token_file, "file");
  const ClientTarget chosen({}, {.tls_cert = "cert", .tls_key = "key"});
  EXPECT_EQ(chosen.options.tls_ca, "ca");
  EXPECT_EQ(chosen.options.token_file, "");
  EXPECT_EQ(ClientTarget({"c:3"}, {}).options.tls_ca, "ca");
  EXPECT_EQ(ClientTarget({"c:3"}, {}).options.token_file, "");
  EXPECT_EQ(ClientTarget({"c:3"}, {.tls_ca = "own"}).options.tls_ca, "own");
  EXPECT_THAT(ClientTarget({""}, {}).endpoints, ElementsAre(""));
  for (const auto& [name, value] : variables) unsetenv(name.c_str());
  EXPECT_THAT(ClientTarget({}, {}).endpoints, ElementsAre("127.0.0.1:7101"));
}
// NOLINTEND(concurrency-mt-unsafe)

}  // namespace
}  // namespace troupe
