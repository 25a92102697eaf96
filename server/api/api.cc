#include "server/api/api.h"

#include <glog/logging.h>

#include "server/api/handlers.h"
#include "server/api/restore_guard.h"
#include "server/node/node.h"

namespace troupe {
namespace {

ApiService WithCutOffResolved(ApiService service) {
  for (ApiMethod& method : service.methods) {
    RpcMethod& options = method.options;
    if (options.cut_off != WhenCutOff::kDefault) continue;
    CHECK(method.handler.open == nullptr) << "the row of the stream " << method.name << " must set cut_off";
    if (options.kind == RpcMethod::Kind::kUnary || options.kind == RpcMethod::Kind::kLongPoll)
      options.cut_off = service.cut_off;
  }
  return service;
}

}  // namespace

const std::vector<ApiService>& ApiServices() {
  static const auto* const services = [] {
    auto* all = new std::vector<ApiService>;
    for (const auto group : {KeyServices, ActorServices, MessagingServices, AdminServices}) {
      for (const ApiService& service : group()) all->push_back(WithCutOffResolved(service));
    }
    return all;
  }();
  return *services;
}

const std::unordered_map<std::string, const ApiMethod*>& ApiMethods() {
  static const auto* const methods = [] {
    auto* by_path = new std::unordered_map<std::string, const ApiMethod*>;
    for (const ApiService& service : ApiServices()) {
      for (const ApiMethod& method : service.methods) {
        const std::string path = "/" + service.name + "/" + method.name;
        CHECK_EQ(method.handler.filter != nullptr, method.rule.who == AccessRule::Who::kGranted)
            << "the filter of " << path;
        CHECK(by_path->emplace(path, &method).second) << path << " has two rows";
      }
    }
    return by_path;
  }();
  return *methods;
}

GuardedOperation OperationOfRpc(const std::string& path) {
  const auto found = ApiMethods().find(path);
  return found == ApiMethods().end() ? UnknownOperation(path) : GuardedOperation{path, found->second->rule};
}

std::map<std::string, RpcMethod> BindApi(const ApiBackend& backend) {
  std::map<std::string, RpcMethod> methods;
  for (const auto& [path, row] : ApiMethods()) {
    if (row->handler.open == nullptr && row->handler.serve == nullptr) continue;
    RpcMethod& method = methods[path] = row->options;
    if (row->handler.open != nullptr) {
      method.kind = RpcMethod::Kind::kStream;
      method.open = [backend, row = row](const std::shared_ptr<RpcCall>& call) {
        return row->handler.open({backend, row->options, call});
      };
    } else {
      method.handle = [backend, row = row](const std::shared_ptr<RpcCall>& call, const std::string& request) {
        row->handler.serve({backend, row->options, call}, request);
      };
    }
    GuardDuringRestore(backend.node.kv().router().routes(), row->rule, method);
  }
  return methods;
}

}  // namespace troupe
