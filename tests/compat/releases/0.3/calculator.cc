#include "apps/examples/calculator.h"

#include "troupe/node.h"

int main(int argc, char** argv) {
  using namespace calculator;
  troupe::App app;
  app.Named<Calculator, v1::Add, v1::Subtract, v1::GetValue>("calculator");
  return troupe::NodeMain(argc, argv, std::move(app));
}
