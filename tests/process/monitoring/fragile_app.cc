// A node whose named actor throws at each message, so that the console has restarts of an application to show.
#include <stdexcept>
#include <utility>

#include "apps/examples/calculator.pb.h"
#include "troupe/node.h"

namespace {

class FragileActor : public troupe::Actor<FragileActor> {
 public:
  void Handle(calculator::v1::Add, Context&) { throw std::runtime_error("<img src=x> is no number"); }
};

}  // namespace

int main(int argc, char** argv) {
  troupe::App app;
  app.Named<FragileActor, calculator::v1::Add>("fragile");
  return troupe::NodeMain(argc, argv, std::move(app));
}
