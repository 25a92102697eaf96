#include "proto/json_mapping.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/text_format.h>

#include <string>

#include "gtest/gtest.h"

namespace troupe {
namespace {

class JsonMappingTest : public testing::Test {
 protected:
  void SetUp() override {
    google::protobuf::FileDescriptorProto file;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(
        R"(name: "order.proto" syntax: "proto3" dependency: "google/protobuf/struct.proto"
           message_type {
             name: "Order"
             field { name: "item_ids" number: 1 label: LABEL_REPEATED type: TYPE_INT32 }
             field { name: "parts" number: 2 label: LABEL_REPEATED type_name: "Order" }
             field { name: "notes" number: 3 label: LABEL_REPEATED type_name: "google.protobuf.Value" }
             field { name: "extra" number: 4 type_name: "google.protobuf.Struct" }
           })",
        &file));
    ASSERT_NE(google::protobuf::Value::descriptor(), nullptr);
    ASSERT_NE(pool_.BuildFile(file), nullptr);
  }

  std::string Check(const std::string& json) {
    return std::string(CheckJsonMapping(*pool_.FindMessageTypeByName("Order"), json).message());
  }

  google::protobuf::DescriptorPool pool_{google::protobuf::DescriptorPool::generated_pool()};
};

TEST_F(JsonMappingTest, NamesTheFieldThatTheParserWouldChange) {
  EXPECT_EQ(Check(R"({"item_ids":[1,null]})"), R"("item_ids" must not contain null)");
  EXPECT_EQ(Check(R"({"parts":[{"itemIds":[[1],[2]]}]})"), R"("item_ids" must not contain a list)");
  EXPECT_EQ(Check(R"({"item_ids":[1],"itemIds":[2]})"), R"("item_ids" is given twice)");
}

TEST_F(JsonMappingTest, AcceptsWhatTheParserKeeps) {
  EXPECT_EQ(Check(R"({"item_ids":1,"parts":null,"notes":[null,[null],{}],"extra":{"a":[null]}})"), "");
}

}  // namespace
}  // namespace troupe
