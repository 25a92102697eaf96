#include "server/grpc/reflection_service.h"

#include <glog/logging.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <memory>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "grpc/reflection/v1/reflection.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {
namespace {

using google::protobuf::DescriptorPool;
using google::protobuf::FileDescriptor;
using grpc::reflection::v1alpha::ServerReflectionRequest;
using grpc::reflection::v1alpha::ServerReflectionResponse;

// Defines google.rpc.`name` with the fields of `twin`, unless the program has linked the real one.
void DefineRpcType(DescriptorPool& pool, const std::string& file_name, const std::string& name,
                   const google::protobuf::Descriptor& twin) {
  if (pool.FindFileByName(file_name) != nullptr || pool.FindMessageTypeByName("google.rpc." + name) != nullptr) return;
  google::protobuf::FileDescriptorProto file;
  file.set_name(file_name);
  file.set_package("google.rpc");
  file.set_syntax("proto3");
  twin.CopyTo(file.add_message_type());
  file.mutable_message_type(0)->set_name(name);
  for (int i = 0; i < twin.field_count(); ++i) {
    if (const auto* type = twin.field(i)->message_type()) file.add_dependency(type->file()->name());
  }
  CHECK(pool.BuildFile(file) != nullptr) << file_name;
}

// The types of google.rpc stay out of the generated pool, where they would clash with a program's own copy of them.
std::shared_ptr<const DescriptorPool> MakeReflectionPool() {
  auto pool = std::make_shared<DescriptorPool>(DescriptorPool::generated_pool());
  DefineRpcType(*pool, "google/rpc/status.proto", "Status", *internal::v1::StatusDetails::descriptor());
  DefineRpcType(*pool, "google/rpc/error_details.proto", "RetryInfo", *internal::v1::RetryInfo::descriptor());
  return pool;
}

// Adds the file after all that it imports.
void AddFile(const FileDescriptor& file, std::set<const FileDescriptor*>& added, ServerReflectionResponse& response) {
  if (!added.insert(&file).second) return;
  for (int i = 0; i < file.dependency_count(); ++i) AddFile(*file.dependency(i), added, response);
  google::protobuf::FileDescriptorProto proto;
  file.CopyTo(&proto);
  response.mutable_file_descriptor_response()->add_file_descriptor_proto(proto.SerializeAsString());
}

void Tell(const FileDescriptor* file, ServerReflectionResponse& response) {
  std::set<const FileDescriptor*> added;
  if (file != nullptr) return AddFile(*file, added, response);
  response.mutable_error_response()->set_error_code(static_cast<int>(absl::StatusCode::kNotFound));
  response.mutable_error_response()->set_error_message("no file or symbol has this name");
}

void TellExtension(const ServerReflectionRequest& request, ServerReflectionResponse& response) {
  const DescriptorPool& pool = *DescriptorPool::generated_pool();
  const auto* type = pool.FindMessageTypeByName(request.file_containing_extension().containing_type());
  const auto* extension =
      type == nullptr ? nullptr
                      : pool.FindExtensionByNumber(type, request.file_containing_extension().extension_number());
  Tell(extension == nullptr ? nullptr : extension->file(), response);
}

void TellExtensionNumbers(const ServerReflectionRequest& request, ServerReflectionResponse& response) {
  const DescriptorPool& pool = *DescriptorPool::generated_pool();
  const auto* type = pool.FindMessageTypeByName(request.all_extension_numbers_of_type());
  if (type == nullptr) return Tell(nullptr, response);
  std::vector<const google::protobuf::FieldDescriptor*> extensions;
  pool.FindAllExtensions(type, &extensions);
  auto& numbers = *response.mutable_all_extension_numbers_response();
  numbers.set_base_type_name(type->full_name());
  for (const auto* extension : extensions) numbers.add_extension_number(extension->number());
}

ServerReflectionResponse Answer(const ServerReflectionRequest& request, const std::set<std::string>& services,
                                const DescriptorPool& pool) {
  ServerReflectionResponse response;
  response.set_valid_host(request.host());
  *response.mutable_original_request() = request;
  switch (request.message_request_case()) {
    case ServerReflectionRequest::kListServices:
      for (const std::string& service : services)
        response.mutable_list_services_response()->add_service()->set_name(service);
      break;
    case ServerReflectionRequest::kFileByFilename:
      Tell(pool.FindFileByName(request.file_by_filename()), response);
      break;
    case ServerReflectionRequest::kFileContainingSymbol:
      Tell(pool.FindFileContainingSymbol(request.file_containing_symbol()), response);
      break;
    case ServerReflectionRequest::kFileContainingExtension:
      TellExtension(request, response);
      break;
    case ServerReflectionRequest::kAllExtensionNumbersOfType:
      TellExtensionNumbers(request, response);
      break;
    case ServerReflectionRequest::MESSAGE_REQUEST_NOT_SET:
      response.mutable_error_response()->set_error_code(static_cast<int>(absl::StatusCode::kInvalidArgument));
      response.mutable_error_response()->set_error_message("nothing was asked");
      break;
  }
  return response;
}

}  // namespace

void AddReflection(std::map<std::string, RpcMethod>& methods) {
  // The two versions have the same messages on the wire.
  const std::set<std::string> versions = {
      std::string(grpc::reflection::v1::ServerReflectionRequest::descriptor()->file()->service(0)->full_name()),
      std::string(ServerReflectionRequest::descriptor()->file()->service(0)->full_name())};
  std::set<std::string> services = versions;
  // "/package.Service/Method"
  for (const auto& [name, ignored] : methods) services.insert(name.substr(1, name.rfind('/') - 1));
  const auto handle = [services, pool = MakeReflectionPool()](const std::shared_ptr<RpcCall>& call,
                                                              const std::string& bytes) {
    ServerReflectionRequest request;
    if (!request.ParseFromString(bytes)) request.Clear();
    call->Send(Answer(request, services, *pool));
  };
  for (const std::string& version : versions) {
    methods["/" + version + "/ServerReflectionInfo"] = {
        .kind = RpcMethod::Kind::kAnswers, .for_operators = true, .handle = handle};
  }
}

}  // namespace troupe
