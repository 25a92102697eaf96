#include "actor/executor/cgroup.h"

#include <filesystem>
#include <fstream>
#include <string>

#include "gtest/gtest.h"

namespace troupe {
namespace {

constexpr char kV2Mount[] = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";

class CgroupTest : public ::testing::Test {
 protected:
  ~CgroupTest() override { std::filesystem::remove_all(root_); }

  void Write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << "\n";
  }
  void Join(const std::string& groups, const std::string& mounts) {
    Write("/proc/self/cgroup", groups);
    Write("/proc/self/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + mounts);
  }

  const std::string root_ =
      ::testing::TempDir() + "/" + ::testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(CgroupTest, WithoutCgroupsThereIsNoLimit) {
  EXPECT_EQ(CgroupProcessorLimit(root_), std::nullopt);
  EXPECT_EQ(CgroupMemoryLimit(root_), std::nullopt);
}

TEST_F(CgroupTest, TheQuotaIsRoundedUp) {
  Join("0::/", kV2Mount);
  for (const auto& [quota, processors] : {std::pair{"1000 100000", 1u}, {"200000 100000", 2u}, {"100001 50000", 3u}}) {
    Write("/sys/fs/cgroup/cpu.max", quota);
    EXPECT_EQ(CgroupProcessorLimit(root_), processors) << quota;
  }
}

TEST_F(CgroupTest, MaxAndMalformedValuesAreNoLimit) {
  Join("junk\n0::/", kV2Mount);
  for (const char* text : {"max 100000", "", "-1 100000", "0 0", "1x 5", "99999999999999999999999 1"}) {
    Write("/sys/fs/cgroup/cpu.max", text);
    Write("/sys/fs/cgroup/memory.max", text);
    EXPECT_EQ(CgroupProcessorLimit(root_), std::nullopt) << text;
    EXPECT_EQ(CgroupMemoryLimit(root_), std::nullopt) << text;
  }
}

TEST_F(CgroupTest, TheLowestLimitOfTheGroupAndItsAncestorsCounts) {
  Join("0::/pods/pod:1/node", kV2Mount);
  Write("/sys/fs/cgroup/pods/cpu.max", "300000 100000");
  Write("/sys/fs/cgroup/pods/pod:1/cpu.max", "max 100000");
  Write("/sys/fs/cgroup/pods/pod:1/node/cpu.max", "800000 100000");
  Write("/sys/fs/cgroup/pods/other/cpu.max", "100000 100000");
  EXPECT_EQ(CgroupProcessorLimit(root_), 3u);
  Write("/sys/fs/cgroup/pods/memory.max", "9000");
  EXPECT_EQ(CgroupMemoryLimit(root_), 9000u);
  Write("/sys/fs/cgroup/pods/pod:1/node/memory.high", "7000");
  EXPECT_EQ(CgroupMemoryLimit(root_), 7000u);
}

TEST_F(CgroupTest, AVersion1ContainerSeesItsGroupAtTheTopOfTheMount) {
  Join("5:cpuset:/other\n4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/",
       "31 23 0:27 /docker/a /cg/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n"
       "32 23 0:28 /docker/a /cg/the\\040memory ro master:9 - cgroup cgroup rw,memory\n" +
           std::string(kV2Mount));
  Write("/cg/cpu,cpuacct/cpu.cfs_period_us", "100000");
  Write("/cg/cpu,cpuacct/cpu.cfs_quota_us", "-1");
  Write("/cg/the memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(CgroupProcessorLimit(root_), std::nullopt);
  EXPECT_EQ(CgroupMemoryLimit(root_), std::nullopt);
  Write("/cg/cpu,cpuacct/cpu.cfs_quota_us", "150000");
  Write("/cg/the memory/memory.limit_in_bytes", "536870912");
  EXPECT_EQ(CgroupProcessorLimit(root_), 2u);
  EXPECT_EQ(CgroupMemoryLimit(root_), 536870912u);
}

TEST_F(CgroupTest, AMountOfAnotherGroupDoesNotCount) {
  Write("/sys/fs/cgroup/memory.max", "9000");
  Join("0::/../outside", kV2Mount);
  EXPECT_EQ(CgroupMemoryLimit(root_), std::nullopt);
  Join("0::/ab", "30 23 0:26 /a /sys/fs/cgroup rw - cgroup2 cgroup2 rw");
  EXPECT_EQ(CgroupMemoryLimit(root_), std::nullopt);
}

}  // namespace
}  // namespace troupe
